// Formats numbers for the explanations in a plan.

export function chanceText(risk: number): string {
  return risk > 0 && risk < 0.005 ? "<1 %" : `${Math.round(risk * 100)} %`;
}

/** Formats a load without its unit. */
export function loadText(load: number): string {
  return load >= 100 ? String(Math.round(load)) : String(Math.round(load * 10) / 10);
}

export function countText(count: number, one: string): string {
  return `${count === 0 ? "no" : count} ${one}${count === 1 ? "" : "s"}`;
}

export function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}
