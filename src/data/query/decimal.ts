// Decimal arithmetic on JavaScript numbers, so that amounts such as 0.1 do not accumulate binary rounding errors.

/** Adds the shortest decimal forms of `a` and `b` exactly, and returns the number nearest to that sum. */
export function addDecimal(a: number, b: number): number {
  if ((Number.isInteger(a) && Number.isInteger(b)) || !Number.isFinite(a + b)) return a + b;
  const terms = [a, b].map(toDecimal);
  const scale = Math.min(...terms.map(({ exponent }) => exponent));
  const sum = terms.reduce((total, { digits, exponent }) => total + digits * 10n ** BigInt(exponent - scale), 0n);
  return Number(`${sum}e${scale}`);
}

/** Whether the shortest decimal form of `value` is an exact multiple of that of `step`, which must not be 0. */
export function isDecimalMultiple(value: number, step: number): boolean {
  if (Number.isSafeInteger(value) && Number.isSafeInteger(step)) return value % step === 0;
  const [a, b] = [toDecimal(value), toDecimal(step)];
  const shift = 10n ** BigInt(Math.abs(a.exponent - b.exponent));
  return (a.exponent >= b.exponent ? (a.digits * shift) % b.digits : a.digits % (b.digits * shift)) === 0n;
}

/** `value` is `digits` × 10^`exponent`. */
function toDecimal(value: number): { readonly digits: bigint; readonly exponent: number } {
  const [mantissa = "", power] = value.toExponential().split("e");
  const [whole = "", fraction = ""] = mantissa.split(".");
  return { digits: BigInt(whole + fraction), exponent: Number(power) - fraction.length };
}
