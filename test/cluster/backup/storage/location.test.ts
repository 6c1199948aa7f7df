import assert from "node:assert/strict";
import { isBucketUrl, pathBeside, pathIn, resolveBeside } from "../../../../cluster/backup/storage/location.js";

describe("the location of a backup", () => {
  it("is a bucket with an optional prefix", () => {
    for (const url of ["s3://bucket", "s3://bucket/", "s3://my.bucket/a b/2027-01-03T09:30/", "s3://bucket/..a"])
      assert.ok(isBucketUrl(url), url);
    for (const url of [
      "s3://",
      "s3:///a",
      "s3://key:secret@bucket/a",
      "s3://bucket//a",
      "s3://bucket/a/..",
      "gs://b/a",
    ])
      assert.ok(!isBucketUrl(url), url);
    assert.equal(pathIn("s3://bucket/", "manifest.json"), "s3://bucket/manifest.json");
  });

  it("finds its base backup again, also in another bucket", () => {
    const pairs = [
      ["s3://bucket/daily/tuesday/", "s3://bucket/daily/monday"],
      ["s3://bucket", "s3://other/monday"],
      ["/backups/tuesday", "/old/monday"],
    ] as const;
    for (const [folder, base] of pairs) assert.equal(resolveBeside(folder, pathBeside(folder, base)), base);
    assert.equal(pathBeside(...pairs[0]), "monday");
  });
});
