const circle = "M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18";

const paths = {
  overview: "M3 12h4l3-8 4 16 3-8h4",
  pipeline: "M3 9h6v6H3zM15 3h6v6h-6zM15 15h6v6h-6zM9 12h3M15 6h-3v12h3",
  offsets: "M4 4v16M8 7h12M8 12h7M8 17h10",
  ledger: "M6 3h13v18H6zM4 8h4M4 16h4M11 8h5M11 12h5",
  states: "M4 5h16v14H4zM4 10h16M10 5v14",
  sql: "M4 7l5 5-5 5M12 18h8",
  explain: "M4 12a8 8 0 1 0 2.5-5.8L4 8.5M4 4v4.5h4.5M12 8v4l3 2",
  rejected: `${circle}M5.7 5.7l12.6 12.6`,
  recovery: "M12 3l8 3v6c0 4.5-3.5 7.7-8 9-4.5-1.3-8-4.5-8-9V6zM9 12l2 2 4-4",
  source: "M5 6c0-4 14-4 14 0s-14 4-14 0v12c0 4 14 4 14 0V6M5 12c0 4 14 4 14 0",
  view: "M2.5 12c4-8 15-8 19 0-4 8-15 8-19 0M12 9.5a2.5 2.5 0 1 0 0 5a2.5 2.5 0 0 0 0-5",
  materialized: "M12 3.5l9 5-9 5-9-5zM3 14l9 5 9-5",
  sink: "M3 12h12M11 8l4 4-4 4M15 4h5v16h-5",
  clock: `${circle}M12 7.5V12l3 2`,
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  ok: `${circle}M8.5 12.3l2.4 2.4 4.6-5`,
  warn: "M12 4l9.5 16h-19zM12 10.5v4M12 17.2v.1",
  error: `${circle}M9 9l6 6M15 9l-6 6`,
  info: `${circle}M12 11v5M12 8v.1`,
  pause: "M9 5v14M15 5v14",
  play: "M7 5l12 7-12 7z",
  search: "M10.5 4a6.5 6.5 0 1 0 0 13a6.5 6.5 0 0 0 0-13M15.5 15.5L20 20",
  download: "M12 4v11M7.5 11l4.5 4.5 4.5-4.5M5 20h14",
  refresh: "M20 12a8 8 0 1 1-2.5-5.8L20 8.5M20 4v4.5h-4.5",
  left: "M14.5 6l-6 6 6 6",
  right: "M9.5 6l6 6-6 6",
  plus: "M12 5v14M5 12h14",
  minus: "M5 12h14",
  theme: "M20 14.5A8.5 8.5 0 1 1 9.5 4a7.5 7.5 0 0 0 10.5 10.5z",
  keyboard: "M3 6h18v12H3zM7 10v.1M12 10v.1M17 10v.1M8 14.5h8",
  signOut: "M10 4H5v16h5M10 12h10M16 8l4 4-4 4",
  empty: "M3 13l3-8h12l3 8v6H3zM3 13h5l1.5 2.5h5L16 13h5",
};

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
