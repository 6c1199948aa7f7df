import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** From the lowest to the highest: a folder imports only from itself and from those before it. */
const layers = ["src", "actors", "cluster", "scripts", "tools"];

type Graph = ReadonlyMap<string, ReadonlySet<string>>;

const sources = new Map(
  layers
    .map((layer) => (layer === "tools" ? "tools/lab" : layer))
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((file) => join(folder, file)))
    .filter((file) => file.endsWith(".ts") && !file.endsWith(".d.ts"))
    .map((file) => [file, readFileSync(file, "utf8")]),
);
const imports: Graph = new Map([...sources].map(([file, text]) => [file, importedBy(file, text)]));

function importedBy(file: string, text: string): ReadonlySet<string> {
  const named = text.matchAll(/\b(?:from|import|import\(|new URL\()\s*"(\.[^"]+)\.js"/g);
  return new Set([...named].map(([, path]) => `${join(dirname(file), path ?? "")}.ts`).filter((to) => sources.has(to)));
}

/** Returns the edges on or between cycles, by repeatedly removing sources and sinks. */
function cycles(graph: Graph): readonly string[] {
  const edges = [...graph].flatMap(([from, targets]) => [...targets].map((to) => ({ from, to })));
  for (;;) {
    const begins = new Set(edges.map(({ from }) => from));
    const ends = new Set(edges.map(({ to }) => to));
    const left = edges.filter(({ from, to }) => ends.has(from) && begins.has(to));
    if (left.length === edges.length) return left.map(({ from, to }) => `${from} -> ${to}`);
    edges.splice(0, edges.length, ...left);
  }
}

/** Returns the import graph between sibling folders. */
function siblings(graph: Graph): Graph {
  const folders = new Map<string, Set<string>>();
  for (const [file, targets] of graph) {
    for (const target of targets) {
      const [from, to] = [dirname(file).split("/"), dirname(target).split("/")];
      const at = from.findIndex((name, index) => name !== to[index]);
      if (at < 0 || to[at] === undefined) continue;
      const [folder, other] = [from, to].map((path) => path.slice(0, at + 1).join("/"));
      if (folder !== undefined && other !== undefined)
        folders.set(folder, (folders.get(folder) ?? new Set()).add(other));
    }
  }
  return folders;
}

describe("Imports", () => {
  it("are found, and a planted cycle is detected", () => {
    assert.ok([...imports.values()].reduce((sum, targets) => sum + targets.size, 0) > 1000);
    const planted: Graph = new Map([
      ["src/a/x.ts", new Set(["src/b/y.ts", "src/c/z.ts"])],
      ["src/b/y.ts", new Set(["src/c/z.ts"])],
      ["src/b/w.ts", new Set(["src/a/x.ts"])],
    ]);
    assert.deepEqual(cycles(planted), []);
    assert.deepEqual(cycles(siblings(planted)), ["src/a -> src/b", "src/b -> src/a"]);
  });

  it("have no cycle between files", () => {
    assert.deepEqual(cycles(imports), []);
  });

  it("have no cycle between folders", () => {
    assert.deepEqual(cycles(siblings(imports)), []);
  });

  it("of zod allow tree shaking", () => {
    // `import { z }` bundles all of zod: half a megabyte that each thread and command would parse.
    const whole = [...sources].filter(([, text]) => /^import \{ z \} from "zod"/m.test(text));
    assert.deepEqual(
      whole.map(([file]) => file),
      [],
    );
  });

  it("of the limits are only read", () => {
    const writers = [...sources].filter(([, text]) => /(Object\.assign|Reflect\.set)\(limits\b/.test(text));
    assert.deepEqual(
      writers.map(([file]) => file),
      [],
    );
  });

  it("point from tools to scripts to cluster to actors to src", () => {
    const layerOf = (file: string) => layers.indexOf(file.split("/")[0] ?? "");
    const upwards = [...imports].flatMap(([file, targets]) =>
      [...targets].filter((to) => layerOf(to) > layerOf(file)).map((to) => `${file} -> ${to}`),
    );
    assert.deepEqual(upwards, []);
  });
});

describe("The owners of a shard's state", () => {
  const root = "actors/shard";
  const folderOf = (file: string) => new RegExp(`^${root}/([^/]+)/`).exec(file)?.[1];
  // Every owner may use all of `core`, which holds no owner's state.
  const folders = [...new Set([...sources.keys()].flatMap((file) => folderOf(file) ?? []))].filter(
    (one) => one !== "core",
  );
  const owners = folders.filter((folder) => folder !== "services");
  const stateKeys = (text: string) => [...text.matchAll(/const (\$\w+) = Symbol\(/g)].map(([, name = ""]) => name);

  /** The imports that enter a folder by any file but its interface. */
  function bypasses(graph: Graph): readonly string[] {
    return [...graph].flatMap(([file, targets]) =>
      [...targets]
        .filter((to) => folders.includes(folderOf(to) ?? "") && folderOf(to) !== folderOf(file))
        .filter((to) => to !== `${root}/${folderOf(to)}/index.ts`)
        .map((to) => `${file} -> ${to}`),
    );
  }

  it("are imported only through their interfaces, and a planted bypass is detected", () => {
    const planted: Graph = new Map([
      [`${root}/reads/read.ts`, new Set([`${root}/log/index.ts`, `${root}/log/state.ts`])],
    ]);
    assert.deepEqual(bypasses(planted), [`${root}/reads/read.ts -> ${root}/log/state.ts`]);
    assert.deepEqual(bypasses(imports), []);
  });

  for (const owner of owners)
    it(`keep the state of ${owner} under symbols that do not leave its folder`, async () => {
      const own = [...sources].filter(([file]) => folderOf(file) === owner);
      assert.ok(own.flatMap(([, text]) => stateKeys(text)).length > 0, "the owner has no private state");
      const exported: object = await import(`../../${root}/${owner}/index.js`);
      assert.deepEqual(
        Object.entries(exported).filter(([, value]) => typeof value === "symbol"),
        [],
      );
    });
});
