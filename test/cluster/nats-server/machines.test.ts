import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { accessToFormingCluster } from "../../../cluster/nats-server/access.js";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { generateCredentials } from "../../../cluster/nats-server/credentials.js";
import { type MachinesOptions, machineFiles, parseMachines } from "../../../cluster/nats-server/machines.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { faultOf, unwrap } from "./support.js";

const run = promisify(execFile);
const program = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
const three = "east=10.0.0.1,west=10.0.0.2,north=nats-north";

function wishOf(folder: string): MachinesOptions {
  return {
    ...{ machines: unwrap(parseMachines(three)), port: 4222, routePort: 6222, monitorPort: 8222 },
    ...{ folder, durability: "always", maxFileBytes: 2 ** 30 },
  };
}

describe("several machines", () => {
  it("rejects invalid machines, duplicate names and an even number of machines", () => {
    const wrong: readonly (readonly [string, RegExp])[] = [
      ["east", /invalid machine "east=": expected name=address/],
      ["e st=10.0.0.1,b=1,c=2", /invalid machine/],
      ["a=1.1.1.1;rm,b=2,c=3", /invalid machine/],
      ["a=10.0.0.1,a=10.0.0.2,b=10.0.0.3", /same name/],
      ["a=10.0.0.1,b=10.0.0.2", /2 machines were given: choose 3, 5, 7 or 9/],
      ["a=1,b=2,c=3,d=4", /4 machines/],
    ];
    for (const [text, why] of wrong) match(faultOf(parseMachines(text)).message, why);
  });

  it("regenerates the files with the passwords of an existing cluster", async () => {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-test-"));
    const credsOf = (out: string): string => join(folder, out, "east", "creds.json");
    const generate = (out: string, ...more: string[]) =>
      run(process.execPath, [program, "machines", "--servers", three, "--out", join(folder, out), ...more]);
    try {
      await generate("old");
      await generate("new", "--keep-passwords", credsOf("old"));
      strictEqual(await readFile(credsOf("new"), "utf8"), await readFile(credsOf("old"), "utf8"));
      await writeFile(credsOf("old"), JSON.stringify({ user: "ann", pass: "secret" }));
      await rejects(generate("none", "--keep-passwords", credsOf("old")), /lacks the user core/);
      await rejects(stat(join(folder, "none")), /ENOENT/);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it("configures all routes and the same users on each server, and keeps password files private", () => {
    const files = new Map(
      machineFiles(wishOf("/var/lib/foreshard"), generateCredentials()).map((file) => [file.path, file]),
    );
    strictEqual(files.size, 12);
    const conf = (name: string) => JSON.parse(files.get(`${name}/nats.conf`)?.text ?? "");
    const [east, north] = [conf("east"), conf("north")];
    deepStrictEqual(
      east.cluster.routes.map((route: string) => route.slice(route.indexOf("@") + 1)),
      ["10.0.0.2:6222", "nats-north:6222"],
    );
    deepStrictEqual(
      [east.listen, north.listen, north.client_advertise],
      ["10.0.0.1:4222", "0.0.0.0:4222", "nats-north:4222"],
    );
    deepStrictEqual(east.accounts, north.accounts);
    strictEqual(east.http, "127.0.0.1:8222");
    for (const { path, text, isPrivate } of files.values()) strictEqual(isPrivate, text.includes("pass"), path);
    // nats-server does not create its log folder.
    deepStrictEqual(
      [east.log_file, east.pid_file, east.jetstream.store_dir],
      ["nats-server.log", "nats-server.pid", "nats/jetstream"].map((name) => `/var/lib/foreshard/${name}`),
    );
    const unit = files.get("west/foreshard.service")?.text ?? "";
    match(
      unit,
      /--nats nats:\/\/10\.0\.0\.2:4222,nats:\/\/10\.0\.0\.1:4222,nats:\/\/nats-north:4222 --creds \/var\/lib\/foreshard\/creds\.json --machine west /,
    );
  });

  it("has systemd run the program directly, from a clone or an installation, so that it receives the stop signal", async () => {
    const files = machineFiles(wishOf("/var/lib/foreshard"), generateCredentials());
    const unit = files.find(({ path }) => path === "west/foreshard.service")?.text ?? "";
    const start = /^ExecStart=(.*)$/m.exec(unit)?.[1]?.replaceAll("$$", "$") ?? "";
    const said = `process.on("SIGTERM", () => { console.log("in order"); process.exit(0); }); setInterval(() => 0, 1000);`;
    const folder = await mkdtemp(join(tmpdir(), "foreshard-unit-"));
    try {
      for (const place of [".", "node_modules/foreshard"]) {
        const scripts = join(folder, place, "dist", "scripts");
        await mkdir(scripts, { recursive: true });
        await writeFile(
          join(scripts, "start.js"),
          `${said}\nconsole.log(${JSON.stringify(place)}, ...process.argv.slice(2));`,
        );
        // systemd executes the command line without a shell.
        const child = spawn("/bin/sh", ["-c", `exec ${start}`], { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
        const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
        match(String((await lines.next()).value), new RegExp(`^${place} --nats nats://.* --machine west `));
        child.kill("SIGTERM");
        strictEqual((await lines.next()).value, "in order");
      }
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it("three servers form a cluster from the generated files alone", async () => {
    const place = await mkdtemp(join(tmpdir(), "foreshard-machines-"));
    const credentials = generateCredentials();
    const [port = 0, routePort = 0, ...monitorPorts] = await freePorts(5);
    // This machine stands in for all of them, each with its own address.
    const machines = unwrap(parseMachines("east=127.0.0.1,west=127.0.0.2,north=127.0.0.3"));
    const binary = unwrap(await findBinary(undefined));
    const servers: ChildProcess[] = [];
    try {
      for (const [at, { name }] of machines.entries()) {
        const folder = join(place, name);
        const options = { ...wishOf(folder), machines, port, routePort, monitorPort: monitorPorts[at] ?? 0 };
        await mkdir(folder);
        for (const { path, text } of machineFiles(options, credentials))
          if (path.startsWith(`${name}/`)) await writeFile(join(place, path), text);
        servers.push(spawn(binary.path, ["-c", join(folder, "nats.conf")], { stdio: "ignore" }));
      }
      const url = machines.map(({ address }) => `${address}:${port}`).join(",");
      const access = unwrap(await accessToFormingCluster({ url, creds: join(place, "east", "creds.json") }));
      deepStrictEqual([access.copies, access.inner.node.isNearestFirst], [3, true]);
    } finally {
      for (const server of servers) {
        const ended = once(server, "exit");
        if (server.exitCode === null && server.kill("SIGKILL")) await ended;
      }
      await rm(place, { recursive: true });
    }
  });

  it("generates valid systemd units", async function () {
    const isThere = await run("systemd-analyze", ["--version"]).then(
      () => true,
      () => false,
    );
    if (!isThere) this.skip();
    const folder = await mkdtemp(join(tmpdir(), "foreshard-unit-"));
    try {
      const files = machineFiles(wishOf("/var/lib/foreshard"), generateCredentials());
      const units = files.filter(({ path }) => path.startsWith("east/") && path.endsWith(".service"));
      strictEqual(units.length, 2);
      const paths = units.map(({ path }) => join(folder, path.slice("east/".length)));
      for (const [at, { text }] of units.entries()) await writeFile(paths[at] ?? "", text);
      // The verifier also looks for executables, and nats-server is not installed system-wide here.
      const { stderr } = await run("systemd-analyze", ["verify", ...paths]).catch((error: { stderr: string }) => error);
      const found = stderr
        .split("\n")
        .filter((line) => line.includes("foreshard") && !line.includes("is not executable"));
      deepStrictEqual(found, []);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it("the command does not overwrite its files, and nats-server accepts every configuration", async () => {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-machines-"));
    try {
      const out = join(folder, "machines");
      const words = ["machines", "--servers", three, "--out", out, "--folder", join(folder, "place")];
      await run(process.execPath, [program, ...words]);
      strictEqual((await stat(join(out, "east", "creds.json"))).mode & 0o777, 0o600);
      const binary = unwrap(await findBinary(undefined));
      for (const name of ["east", "west", "north"]) await run(binary.path, ["-t", "-c", join(out, name, "nats.conf")]);
      await writeFile(join(out, "kept"), "");
      await run(process.execPath, [program, ...words]).then(
        () => ok(false, "the passwords in use were overwritten"),
        ({ stderr }) => match(String(stderr), /exists or cannot be created/),
      );
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});
