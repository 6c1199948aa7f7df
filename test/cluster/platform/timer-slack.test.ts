import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { withTimerSlack } from "../../../cluster/platform/timer-slack.js";

const slackOfChildNs = (): number => Number(execFileSync("cat", ["/proc/self/timerslack_ns"], { encoding: "utf8" }));

describe("timer slack", () => {
  it("applies to the child that is started, and not to later ones", () => {
    const usualNs = slackOfChildNs();
    assert.equal(withTimerSlack(3, slackOfChildNs), 3_000_000);
    assert.equal(slackOfChildNs(), usualNs);
  });

  it("is restored if the start fails", () => {
    const usualNs = slackOfChildNs();
    assert.throws(() => withTimerSlack(3, () => execFileSync("/no/such/program")), { code: "ENOENT" });
    assert.equal(slackOfChildNs(), usualNs);
  });
});
