import assert from "node:assert/strict";
import { decodeOptions } from "../../../cluster/supervisor/options.js";
import { program } from "../../../scripts/cli/program.js";
import { localPathError } from "../../../src/base/text/local-path.js";

const rejection = /local path, (not a URL|.* s3:)/;

describe("a URL in place of a path", () => {
  const lines = [
    "backup --out s3:/localhost/monday",
    "backup --out s3://localhost/../monday",
    "export users s3://localhost/users.csv",
    "backup --continuous --out=gs://localhost/monday",
    "backup --out b --incremental --since S3:/localhost/a",
    "restore --from https://localhost/monday",
    "export users file:///users.csv",
    "import users http://localhost/users.csv",
    "tenant export acme --out sftp://localhost/acme",
    "backtest --trace a.csv,http://localhost/b.csv",
    "nodes --data-dir nats://localhost",
  ];
  for (const line of lines)
    it(`is rejected by ${line}`, async () => {
      const words = line.split(" ");
      await assert.rejects((await program(words)).parseAsync(words, { from: "user" }), rejection);
    });

  it("is rejected by the start options", () => {
    for (const name of ["dataDir", "readyFile", "calendar", "creds", "natsServer", "tlsCa"]) {
      const options = decodeOptions({ [name]: "s3://localhost/data" });
      assert.match(options.ok ? "" : options.fault.message, rejection, name);
    }
  });

  it("is not confused with a path that contains a colon", () => {
    for (const path of ["./s3://bucket", "C:/backups", "backup-09:30/users", "/mnt/a:/b", "-"])
      assert.equal(localPathError("--out", path), undefined, path);
  });
});
