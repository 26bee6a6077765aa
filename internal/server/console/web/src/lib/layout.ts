import { Graph, layout, type Point } from "@dagrejs/dagre";

export interface Box {
  id: string;
  width: number;
  height: number;
}

export interface Link {
  from: string;
  to: string;
  /** The layout keeps a link with a greater weight shorter. The default is 1. */
  weight?: number;
}

export interface Options {
  /** The ranks run from top to bottom, and not from left to right. */
  vertical: boolean;
  /** The distance between two ranks. */
  gap: number;
  /** The most columns of a grid. With 1 there are no grids. */
  columns: number;
}

/** A frame around boxes that have the same inputs and no outputs. Their links end at the frame. */
interface Grid extends Box {
  /** The top left corner of each box, relative to that of the frame. */
  corners: Map<string, Point>;
}

/** A grid is at least this many boxes high, so a few boxes stay in their rank. */
const MIN_ROWS = 4;
/** The space around the boxes of a grid. */
const GRID_GAP = 8;

/** The smallest size that holds each of some boxes. */
const sizeAround = (boxes: Omit<Box, "id">[]) => ({
  width: Math.max(0, ...boxes.map((box) => box.width)),
  height: Math.max(0, ...boxes.map((box) => box.height)),
});

function gridOf(members: Box[], id: string, most: number): Grid | undefined {
  const columns = Math.min(most, Math.floor(members.length / MIN_ROWS));
  if (columns < 2) return undefined;
  const rows = Math.ceil(members.length / columns);
  const across = GRID_GAP + sizeAround(members).width;
  const down = GRID_GAP + sizeAround(members).height;
  const corner = (i: number) => ({ x: GRID_GAP + across * Math.floor(i / rows), y: GRID_GAP + down * (i % rows) });
  return {
    id,
    width: GRID_GAP + across * Math.ceil(members.length / rows),
    height: GRID_GAP + down * rows,
    corners: new Map(members.map((box, i) => [box.id, corner(i)])),
  };
}

function gridsOf(boxes: Box[], links: Link[], columns: number): Grid[] {
  const byInputs = new Map<string, Box[]>();
  for (const box of boxes) {
    if (links.some((link) => link.from === box.id)) continue;
    const inputs = links.filter((link) => link.to === box.id).map((link) => link.from);
    const key = JSON.stringify(inputs.sort());
    byInputs.set(key, [...(byInputs.get(key) ?? []), box]);
  }
  return [...byInputs].flatMap(([key, members]) => gridOf(members, key, columns) ?? []);
}

const styleOf = ({ x, y }: Point, { width, height }: Omit<Box, "id">) => ({
  left: `${x}px`,
  top: `${y}px`,
  width: `${width}px`,
  height: `${height}px`,
});

/** Places boxes in ranks. */
export function arrange(boxes: Box[], links: Link[], { vertical, gap, columns }: Options) {
  const grids = gridsOf(boxes, links, columns);
  /** The box that the layout places for a box: its grid, or else itself. */
  const outer = new Map(boxes.map((box) => [box.id, grids.find((grid) => grid.corners.has(box.id)) ?? box]));
  const placed = (id: string) => outer.get(id)?.id ?? id;

  const graph = new Graph();
  const nodesep = sizeAround(boxes).height / 6;
  graph.setGraph({ rankdir: vertical ? "TB" : "LR", nodesep, edgesep: 12, ranksep: gap });
  for (const { id, width, height } of outer.values()) graph.setNode(id, { width, height });
  // Where the order makes no difference, the box of the last link comes first in its rank.
  for (const { from, to, weight = 1 } of links.toReversed()) graph.setEdge(from, placed(to), { weight });
  layout(graph);

  const side = ({ x, y }: Point, size: Omit<Box, "id">, sign: number) =>
    vertical ? { x, y: y + (sign * size.height) / 2 } : { x: x + (sign * size.width) / 2, y };

  const nodes = graph.nodes().map((id) => graph.node(id));
  const rankOf = (p: Point) => Math.round(vertical ? p.y : p.x);

  /** Where a line through a point enters and leaves the point's rank. */
  function across(p: Point): Point[] {
    const size = sizeAround(nodes.filter((node) => rankOf(node) === rankOf(p)));
    return [side(p, size, -1), side(p, size, 1)];
  }

  /** A smooth line from the side of one box to the side of the other, through the gaps that the layout left. */
  function path({ from, to }: Link): string {
    const [start, end] = [graph.node(from), graph.node(placed(to))];
    const route: Point[] = graph.edge(from, placed(to)).points.slice(1, -1);
    // The odd points are in the ranks that the link passes, and the others between ranks.
    const passed = route.filter((_, i) => i % 2 === 1).flatMap(across);
    const points = [side(start, start, 1), ...passed, side(end, end, -1)];
    return points.map((p, i) => curve(points[i - 1], p, vertical)).join("");
  }

  function cornerOf(id: string): Point {
    const { x, y, width, height } = graph.node(id);
    return { x: x - width / 2, y: y - height / 2 };
  }

  function place(box: Box) {
    const { x, y } = cornerOf(placed(box.id));
    const inner = grids.find((grid) => grid.corners.has(box.id))?.corners.get(box.id) ?? { x: 0, y: 0 };
    return styleOf({ x: x + inner.x, y: y + inner.y }, box);
  }
  const styles = new Map(boxes.map((box) => [box.id, place(box)]));
  const frames = grids.map((grid) => styleOf(cornerOf(grid.id), grid));
  const { width = 0, height = 0 } = graph.graph() as { width?: number; height?: number };
  const ranks = new Set(nodes.map(rankOf)).size;
  return { width, height, ranks, frames, place: (id: string) => styles.get(id), path };
}

function curve(from: Point | undefined, to: Point, vertical: boolean): string {
  if (!from) return `M${to.x} ${to.y}`;
  const [x, y] = [(from.x + to.x) / 2, (from.y + to.y) / 2];
  return vertical ? `C${from.x} ${y} ${to.x} ${y} ${to.x} ${to.y}` : `C${x} ${from.y} ${x} ${to.y} ${to.x} ${to.y}`;
}
