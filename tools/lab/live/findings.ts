// The requirements and targets of a check, with what was measured for each.

import { printProgress, printResults } from "./figures.js";

export interface Finding {
  /** A missed target is reported, but does not fail the check. */
  readonly kind: "requirement" | "target";
  readonly criterion: string;
  readonly measured: string;
  readonly passed: boolean;
  readonly figures?: object | undefined;
}

export function requirement(criterion: string, measured: string, passed: boolean, figures?: object): Finding {
  return { kind: "requirement", criterion, measured, passed, figures };
}

export function target(criterion: string, measured: string, passed: boolean, figures?: object): Finding {
  return { kind: "target", criterion, measured, passed, figures };
}

export function verdictOf({ kind, passed }: Finding): string {
  if (kind === "target") return passed ? "target met" : "target missed";
  return passed ? "pass" : "FAIL";
}

export class Findings {
  private readonly results: (Finding & { readonly scenario: string })[] = [];

  /** Runs one part of a check and prints its findings. A part that throws fails, and the check continues. */
  async collect(scenario: string, part: () => Promise<readonly Finding[]>): Promise<void> {
    printProgress(scenario);
    for (const finding of await part().catch((error) => [requirement("can be measured", String(error), false)])) {
      printProgress(`  ${verdictOf(finding)}: ${finding.criterion}: ${finding.measured}`);
      this.results.push({ scenario, ...finding });
    }
  }

  /** Returns whether all requirements were met. What was measured for `others` is shown beside it, and not judged. */
  print(isJson: boolean, facts: object, others: Readonly<Record<string, Findings>> = {}): boolean {
    const { results } = this;
    const passed = results.every((result) => result.passed || result.kind === "target");
    const rows = results.map((result) => {
      const { scenario, criterion, measured } = result;
      const beside = Object.values(others).map(
        (other) =>
          other.results.find((one) => one.scenario === scenario && one.criterion === criterion)?.measured ?? "",
      );
      return [scenario, criterion, measured, verdictOf(result), ...beside];
    });
    const head = ["scenario", "criterion", "measured", "result", ...Object.keys(others)];
    printResults(isJson, head, rows, { passed, results, ...others, ...facts });
    printProgress(`${passed ? "passed" : "FAILED"} in ${process.uptime().toFixed(0)} s`);
    return passed;
  }
}
