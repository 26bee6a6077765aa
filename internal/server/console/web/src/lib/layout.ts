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

/** Places boxes in ranks that are `gap` apart, from left to right or from top to bottom. */
export function arrange(boxes: Box[], links: Link[], vertical: boolean, gap: number) {
  const graph = new Graph();
  const nodesep = Math.max(...boxes.map((box) => box.height)) / 6;
  graph.setGraph({ rankdir: vertical ? "TB" : "LR", nodesep, edgesep: 12, ranksep: gap });
  for (const { id, width, height } of boxes) graph.setNode(id, { width, height });
  // Where the order makes no difference, the box of the last link comes first in its rank.
  for (const { from, to, weight = 1 } of links.toReversed()) graph.setEdge(from, to, { weight });
  layout(graph);

  const side = ({ x, y }: Point, size: Omit<Box, "id">, sign: number) =>
    vertical ? { x, y: y + (sign * size.height) / 2 } : { x: x + (sign * size.width) / 2, y };

  /** A smooth line from the side of one box to the side of the other, through the gaps that the layout left. */
  function path({ from, to }: Link): string {
    const [start, end] = [graph.node(from), graph.node(to)];
    const route: Point[] = graph.edge(from, to).points.slice(1, -1);
    // The odd points are in the ranks that the link passes, and the others between ranks.
    const passed = route.filter((_, i) => i % 2 === 1).flatMap((p) => [side(p, end, -1), side(p, end, 1)]);
    const points = [side(start, start, 1), ...passed, side(end, end, -1)];
    return points.map((p, i) => curve(points[i - 1], p, vertical)).join("");
  }

  function place(id: string) {
    const { x, y, width, height } = graph.node(id);
    return { left: `${x - width / 2}px`, top: `${y - height / 2}px`, width: `${width}px`, height: `${height}px` };
  }
  const { width = 0, height = 0 } = graph.graph() as { width?: number; height?: number };
  const ranks = new Set(boxes.map(({ id }) => graph.node(id)[vertical ? "y" : "x"])).size;
  return { width, height, ranks, place, path };
}

function curve(from: Point | undefined, to: Point, vertical: boolean): string {
  if (!from) return `M${to.x} ${to.y}`;
  const [x, y] = [(from.x + to.x) / 2, (from.y + to.y) / 2];
  return vertical ? `C${from.x} ${y} ${to.x} ${y} ${to.x} ${to.y}` : `C${x} ${from.y} ${x} ${to.y} ${to.x} ${to.y}`;
}
