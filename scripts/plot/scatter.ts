// Renders scatter plots as SVG, to compare the cost and benefit of strategies at several settings.
// - All text is escaped.

import { escaped } from "./chart.js";

export interface Cloud {
  readonly name: string;
  readonly colour: string;
  readonly points: readonly { readonly x: number; readonly y: number }[];
}

const [width, height] = [960, 320] as const;
const margin = { left: 64, right: 16, top: 34, bottom: 40 } as const;
const gridLines = 4;

export function scatter(options: {
  readonly title: string;
  readonly x: string;
  readonly y: string;
  /** A horizontal reference line. */
  readonly level: { readonly name: string; readonly value: number };
  readonly clouds: readonly Cloud[];
}): string {
  const all = options.clouds.flatMap(({ points }) => points);
  const right = Math.max(1e-9, ...all.map(({ x }) => x)) * 1.05;
  const start = Math.min(right, ...all.map(({ x }) => x)) * 0.95;
  // Low values matter most, and a square-root scale keeps them distinguishable.
  const top = Math.sqrt(Math.max(1e-9, options.level.value, ...all.map(({ y }) => y))) * 1.05;
  const place = ({ x, y }: { x: number; y: number }): readonly [string, string] => [
    (margin.left + ((x - start) / (right - start)) * (width - margin.left - margin.right)).toFixed(1),
    (height - margin.bottom - (Math.sqrt(Math.max(0, y)) / top) * (height - margin.top - margin.bottom)).toFixed(1),
  ];
  const grid = Array.from({ length: gridLines + 1 }, (_, line) => {
    const y = ((top * line) / gridLines) ** 2;
    const x = start + ((right - start) * line) / gridLines;
    const [left, high] = place({ x: start, y });
    const [across] = place({ x, y: 0 });
    return `<path class="grid" d="M${left} ${high}H${width - margin.right}"/><text x="${margin.left - 6}" y="${high}" text-anchor="end">${Number(y.toPrecision(2))}</text><text x="${across}" y="${height - margin.bottom + 16}" text-anchor="middle">${Math.round(x)}</text>`;
  });
  const clouds = options.clouds.map(({ name, colour, points }, at) => {
    const places = [...points].sort((one, other) => one.x - other.x).map(place);
    const dots = places.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3.5" fill="${colour}"/>`).join("");
    const line =
      places.length > 1
        ? `<path fill="none" stroke="${colour}" d="M${places.map((xy) => xy.join(" ")).join("L")}"/>`
        : "";
    return `${line}${dots}<text x="${width - margin.right - 110 * (options.clouds.length - at)}" y="14" fill="${colour}">${escaped(name)}</text>`;
  });
  const [left, high] = place({ x: start, y: options.level.value });
  const level = `<path class="level" d="M${left} ${high}H${width - margin.right}"/><text x="${width - margin.right}" y="${high}" dy="-4" text-anchor="end">${escaped(options.level.name)}</text>`;
  return `<svg viewBox="0 0 ${width} ${height}"><text class="title" x="${margin.left}" y="14">${escaped(options.title)}</text><text x="${margin.left}" y="28">${escaped(options.y)}</text><text x="${width - margin.right}" y="${height - 6}" text-anchor="end">${escaped(options.x)}</text>${grid.join("")}${level}${clouds.join("")}</svg>`;
}
