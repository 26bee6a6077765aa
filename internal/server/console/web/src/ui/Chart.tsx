import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { dateTime, isoTime, NONE } from "../lib/format";
import { useStore } from "../lib/store";
import { theme } from "../lib/theme";

export interface Series {
  name: string;
  /** One for each time; null leaves a gap. */
  values: (number | null)[];
  /** The number of a --series-N color; by default the position of the series, from 1. */
  color?: number;
}

interface Props {
  label: string;
  /** Seconds since 1970, ascending. */
  times: number[];
  series: Series[];
  /** Must be the same function in every render. */
  format: (value: number) => string;
  /** Selects the ticks of the value axis. */
  unit?: keyof typeof tickSteps;
  stacked?: boolean;
  /** The value axis covers only the values, and need not include zero. */
  zoomed?: boolean;
  height?: number;
  /** Charts of one group share their cursor. */
  group?: string;
}

const decades = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, i) => [1, 2, 5].map((step) => Number(`${step}e${from + i}`))).flat();

const tickSteps = {
  number: undefined,
  count: decades(0, 16),
  bytes: Array.from({ length: 50 }, (_, i) => 2 ** i),
  seconds: [...decades(-6, 1), 10, 30, 60, 120, 300, 600, 1800, 3600, 21600, ...decades(0, 6).map((d) => d * 86400)],
};

const timeSteps = [0.1, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 10800, 21600, 43200].concat(
  [1, 2, 7, 14, 30, 90, 180, 365, 1825, 18250].map((days) => days * 86400),
);

// For each tick distance in seconds: the label, then what replaces it where the year, month, day, ... changes.
const timeLabels = [
  [86400 * 28, "{YYYY}-{MM}", null, null, null, null, null, null, 0],
  [86400, "{MMM} {D}", null, null, null, null, null, null, 0],
  [3600, "{HH}:{mm}", null, null, "{MMM} {D}", null, null, null, 0],
  [60, "{HH}:{mm}", null, null, null, null, null, null, 0],
  [1, "{HH}:{mm}:{ss}", null, null, null, null, null, null, 0],
  [0.001, "{ss}.{fff}", null, null, null, null, null, null, 0],
];

const colorOf = (series: Series, index: number) => series.color ?? (index % 8) + 1;

function plotData({ times, series, stacked }: Props): uPlot.AlignedData {
  if (!stacked) return [times, ...series.map((s) => s.values)];
  let below: (number | null)[] = [];
  const layers = series.map(({ values }) => {
    below = values.map((value, i) => (value === null ? null : value + (below[i] ?? 0)));
    return below;
  });
  return [times, ...layers];
}

function plotOptions(props: Props, element: HTMLElement, onCursor: (index?: number) => void): uPlot.Options {
  const { series, stacked, zoomed, format, unit = "number", height = 150, group } = props;
  const style = getComputedStyle(element);
  const token = (name: string) => style.getPropertyValue(name).trim();
  const axis = { stroke: token("--text-faint"), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  const opacity = stacked ? "8c" : series.length <= 2 && !zoomed ? "1f" : "00";
  return {
    width: element.clientWidth,
    height,
    padding: [10, 20, 0, 0],
    legend: { show: false },
    tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), "UTC"),
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 7 }, sync: group ? { key: group } : undefined },
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? undefined)] },
    scales: zoomed ? {} : { y: { range: (_plot, min, max) => [Math.min(0, min * 1.1), max > 0 ? max * 1.15 : 1] } },
    axes: [
      { ...axis, size: 28, gap: 8, space: 72, incrs: timeSteps, grid: { show: false }, values: timeLabels },
      {
        ...axis,
        size: 66,
        space: Math.max(24, height / 8),
        incrs: tickSteps[unit],
        grid: { stroke: token("--line-soft"), width: 1 },
        values: (_plot, ticks) => ticks.map((tick) => (tick === 0 ? "0" : format(tick))),
      },
    ],
    bands: stacked ? series.slice(1).map((_, i) => ({ series: [i + 2, i + 1] })) : [],
    series: [
      {},
      ...series.map((s, i) => {
        const color = token(`--series-${colorOf(s, i)}`);
        const points = { show: (plot: uPlot) => plot.data[0].length <= 20 && !stacked, size: 5, fill: color };
        return { stroke: color, fill: color + opacity, width: stacked ? 1 : 1.5, points };
      }),
    ],
  };
}

/** A plot over time. Its legend shows the values under the cursor, or else the latest ones. */
export function Chart(props: Props) {
  const { label, times, series, format } = props;
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [cursor, setCursor] = useState<number>();
  const shape = JSON.stringify([useStore(theme), series.map((s) => s.name)]);

  // biome-ignore lint/correctness/useExhaustiveDependencies: only a new shape needs a new plot; data is set below
  useLayoutEffect(() => {
    const target = element.current;
    if (!target) return;
    const created = new uPlot(plotOptions(props, target, setCursor), plotData(props), target);
    const resize = new ResizeObserver(() => created.setSize({ width: target.clientWidth, height: created.height }));
    resize.observe(target);
    plot.current = created;
    return () => {
      resize.disconnect();
      created.destroy();
    };
  }, [shape]);

  useLayoutEffect(() => plot.current?.setData(plotData(props)), [props]);

  const time = cursor === undefined ? undefined : times[cursor];
  return (
    <figure class="chart">
      <div ref={element} role="img" aria-label={label} />
      <figcaption class="legend">
        {series.map((s, i) => {
          const value = cursor === undefined ? s.values.findLast((v) => v !== null) : s.values[cursor];
          return (
            <span key={s.name}>
              <i class={`swatch series-${colorOf(s, i)}`} />
              <bdi>{s.name}</bdi> <b>{value === null || value === undefined ? NONE : format(value)}</b>
            </span>
          );
        })}
        {time !== undefined && <time>{dateTime(isoTime(time))}</time>}
      </figcaption>
    </figure>
  );
}
