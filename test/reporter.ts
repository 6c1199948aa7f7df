// Mocha's dot reporter, with the time that each file spent in its tests and hooks. The slowest file is printed last.

import { relative } from "node:path";
import Mocha from "mocha";

const { EVENT_HOOK_END, EVENT_TEST_END } = Mocha.Runner.constants;

export default class FileDurations extends Mocha.reporters.Dot {
  readonly #msByFile = new Map<string, number>();

  constructor(runner: Mocha.Runner, options?: Mocha.MochaOptions) {
    super(runner, options);
    // In parallel mode a file's events arrive together, after it has run, so the reporter cannot use its own clock.
    const count = ({ file, duration = 0 }: Mocha.Runnable): void => {
      if (file !== undefined) this.#msByFile.set(file, (this.#msByFile.get(file) ?? 0) + duration);
    };
    runner.on(EVENT_TEST_END, count).on(EVENT_HOOK_END, count);
  }

  override epilogue(): void {
    for (const [file, ms] of [...this.#msByFile].sort(([, one], [, other]) => one - other))
      console.log(`${(ms / 1000).toFixed(1).padStart(7)} s  ${relative(process.cwd(), file)}`);
    super.epilogue();
  }
}
