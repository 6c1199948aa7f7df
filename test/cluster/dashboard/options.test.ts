import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { isLoopback, pageAddressOf, urlOf } from "../../../cluster/dashboard/address.js";
import { decodeOptions } from "../../../cluster/supervisor/options.js";
import { faultOf, unwrap } from "../nats-server/support.js";

describe("dashboard address", () => {
  it("is read from HOST:PORT, or off", () => {
    deepStrictEqual(unwrap(pageAddressOf("127.0.0.1:8220")), { host: "127.0.0.1", port: 8220 });
    deepStrictEqual(unwrap(pageAddressOf("[::1]:0")), { host: "::1", port: 0 });
    strictEqual(unwrap(pageAddressOf("off")), undefined);
    strictEqual(urlOf({ host: "::1", port: 1 }), "http://[::1]:1");
  });

  it("is rejected in any other form, with the expected syntax", () => {
    for (const wrong of ["8220", "localhost", "a:b", "127.0.0.1:70000", ":8220", "http://127.0.0.1:8220"])
      match(faultOf(decodeOptions({ page: wrong })).message, /page must be HOST:PORT/, wrong);
    match(faultOf(decodeOptions({ pageActions: "perhaps" })).message, /pageActions.* true or false/);
  });

  it("recognises loopback addresses", () => {
    ok(["127.0.0.1", "127.3.2.1", "localhost", "::1"].every(isLoopback));
    ok(!["0.0.0.0", "::", "10.0.0.1", "localhost.example", "127.0.0.1.example"].some(isLoopback));
  });
});
