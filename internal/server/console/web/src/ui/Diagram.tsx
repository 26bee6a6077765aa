import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { percent } from "../lib/format";
import { arrange, type Box, type Link } from "../lib/layout";
import { reachable } from "../lib/usage";
import { Button } from "./controls";
import { Icon, type IconName } from "./Icon";
import { Card } from "./layout";

export interface DiagramNode {
  id: string;
  name: string;
  /** Replaces the name in a compact diagram, which has no line for the kind. */
  brief?: string;
  /** The line above the name. */
  kind: string;
  icon: IconName;
  /** The number of a --series-N color. */
  color: number;
  /** The lines below the name. */
  rate?: string;
  size?: string;
  /** Its fraction of the pipeline's time. */
  share?: number;
  /** "light" is narrow and has no background, for a node that neither computes nor stores anything. */
  look?: "light" | "busiest" | "failed";
  /** Without it, the node can be selected. */
  href?: string;
}

export interface DiagramEdge extends Link {
  /** Rows pass along it now. */
  active: boolean;
}

interface Props {
  note: string;
  nodes: DiagramNode[];
  edges: DiagramEdge[];
  selected?: string;
  onSelect?: (id?: string) => void;
  children?: ComponentChildren;
}

const [NODE_HEIGHT, COMPACT_HEIGHT] = [92, 28];
/** A diagram with more nodes than this begins compact if it would not fit the window otherwise. */
const MANY_NODES = 12;
/** The distance between two ranks. */
const [MIN_GAP, MAX_GAP] = [44, 190];
const VERTICAL_GAP = 24;
const MAX_COLUMNS = 6;
const LETTER_WIDTH = 8.4;
/** Below this scale the text is too small, so the diagram scrolls instead. */
const MIN_FIT = 0.8;
/** The height of what a page shows above and around the diagram. */
const SURROUNDINGS = 290;
/** Whole steps keep a window that is being resized from laying the graph out for each pixel. */
const WIDTH_STEP = 16;
const ZOOM_STEP = 1.25;

/** Nodes of one look have the same width, which fits the longest name within limits. */
function boxesOf(nodes: DiagramNode[]) {
  const widthOf = (light: boolean, least: number) => {
    const names = nodes.filter((n) => (n.look === "light") === light).map((n) => n.name.length);
    return Math.min(240, Math.max(least, 26 + LETTER_WIDTH * Math.max(...names)));
  };
  const [narrow, wide] = [widthOf(true, 128), widthOf(false, 184)];
  return nodes.map(({ id, look, rate }) =>
    look === "light"
      ? { id, width: narrow, height: rate ? NODE_HEIGHT : NODE_HEIGHT - 18 }
      : { id, width: wide, height: NODE_HEIGHT },
  );
}

/** A compact node has one line, with an icon, a name and a share. */
function compactBoxesOf(nodes: DiagramNode[]): Box[] {
  const widthOf = (light: boolean) => {
    const names = nodes.filter((n) => (n.look === "light") === light).map((n) => (n.brief ?? n.name).length);
    return Math.min(280, (light ? 52 : 92) + LETTER_WIDTH * Math.max(...names));
  };
  const [narrow, wide] = [widthOf(true), widthOf(false)];
  return nodes.map(({ id, look }) => ({ id, width: look === "light" ? narrow : wide, height: COMPACT_HEIGHT }));
}

/**
 * Runs from left to right, and spreads out if there is room. In a narrow window it may run downwards instead. Grids get
 * more columns until the diagram is low enough, or would become too wide.
 */
function layoutFor(boxes: Box[], links: Link[], available: number, room: number) {
  const fits = ({ width }: { width: number }) => width * MIN_FIT <= available;
  let options = { vertical: false, gap: MIN_GAP, columns: 1 };
  let wide = arrange(boxes, links, options);
  for (let columns = 2; columns <= MAX_COLUMNS && wide.height > room; columns++) {
    const wider = arrange(boxes, links, { ...options, columns });
    if (!fits(wider) || wider.height >= wide.height) break;
    wide = wider;
    options = { ...options, columns };
  }
  if (wide.width < available) {
    const spare = (available - wide.width) / wide.ranks;
    return arrange(boxes, links, { ...options, gap: Math.min(MAX_GAP, MIN_GAP + spare) });
  }
  if (fits(wide)) return wide;
  const columns = Math.max(2, Math.floor(available / Math.max(...boxes.map((box) => box.width))));
  const tall = arrange(boxes, links, { vertical: true, gap: VERTICAL_GAP, columns });
  return tall.width < wide.width ? tall : wide;
}

function useWidth() {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) =>
      setWidth(WIDTH_STEP * Math.floor((entry?.contentRect.width ?? 0) / WIDTH_STEP)),
    );
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width] as const;
}

/** The nodes that a node gets its rows from or sends them to, directly or not, and the node itself. */
function lineageOf(id: string, edges: Link[]): Set<string> {
  const follow = (here: "from" | "to", there: "from" | "to") =>
    reachable(id, (node) => edges.filter((edge) => edge[here] === node).map((edge) => edge[there]));
  return new Set([id, ...follow("from", "to"), ...follow("to", "from")]);
}

/** A directed graph that fits the window if it can. Pointing at a node, or focusing it, shows its lineage. */
export function Diagram({ note, nodes, edges, selected, onSelect, children }: Props) {
  const [viewport, available] = useWidth();
  const [zoom, setZoom] = useState(1);
  const [pointed, setPointed] = useState<string>();
  const [detailed, setDetailed] = useState(false);
  const boxes = boxesOf(nodes);
  const compactBoxes = compactBoxesOf(nodes);
  const topology = JSON.stringify([boxes, compactBoxes, edges.map((e) => [e.from, e.to])]);
  const room = innerHeight - SURROUNDINGS;
  // biome-ignore lint/correctness/useExhaustiveDependencies: new figures do not move the nodes
  const { placed, crowded, compact } = useMemo(() => {
    const full = layoutFor(boxes, edges, available, room);
    const overflows = full.height * MIN_FIT > room || full.width * MIN_FIT > available;
    const crowded = boxes.length > MANY_NODES && overflows;
    const compact = crowded && !detailed;
    return { placed: compact ? layoutFor(compactBoxes, edges, available, room) : full, crowded, compact };
  }, [topology, available, detailed]);
  // A diagram that is too high at any readable scale gains nothing from a smaller one.
  const fitOfHeight = placed.height * MIN_FIT <= room ? room / placed.height : 1;
  const scale = zoom * Math.max(MIN_FIT, Math.min(1, available / placed.width, fitOfHeight));

  const focus = nodes.find((node) => node.id === (pointed ?? selected));
  const lineage = focus && lineageOf(focus.id, edges);
  const dimmed = (...ids: string[]) => (lineage && !ids.every((id) => lineage.has(id)) ? "dimmed" : "");

  function draw(node: DiagramNode) {
    const props = {
      class: `node series-${node.color} ${node.look ?? ""} ${compact ? "compact" : ""} ${dimmed(node.id)}`,
      style: placed.place(node.id),
      title: compact ? [node.kind, node.name, node.rate, node.size].filter(Boolean).join("\n") : node.name,
      onPointerEnter: () => setPointed(node.id),
      onPointerLeave: () => setPointed(undefined),
      onFocus: () => setPointed(node.id),
      onBlur: () => setPointed(undefined),
    };
    const text = compact ? <BriefText node={node} /> : <NodeText node={node} />;
    const pressed = node.id === selected;
    return node.href ? (
      <a key={node.id} href={node.href} {...props}>
        {text}
      </a>
    ) : (
      <button
        key={node.id}
        type="button"
        aria-pressed={pressed}
        onClick={() => onSelect?.(pressed ? undefined : node.id)}
        {...props}
      >
        {text}
      </button>
    );
  }

  return (
    <Card
      title="Graph"
      note={note}
      actions={
        <>
          {crowded && (
            <Button pressed={detailed} onClick={() => setDetailed(!detailed)}>
              Rates and sizes
            </Button>
          )}
          <Button icon="minus" title="Zoom out" disabled={scale < 0.3} onClick={() => setZoom(zoom / ZOOM_STEP)} />
          <Button icon="plus" title="Zoom in" disabled={scale > 1.4} onClick={() => setZoom(zoom * ZOOM_STEP)} />
        </>
      }
    >
      <div class={`graph ${placed.width * scale > available + WIDTH_STEP ? "wide" : ""}`} ref={viewport}>
        <div class="graph-frame" style={{ width: `${placed.width * scale}px`, height: `${placed.height * scale}px` }}>
          <div class="graph-canvas" style={{ transform: `scale(${scale})` }}>
            {placed.frames.map((style, i) => (
              <div key={i} class="graph-grid" style={style} />
            ))}
            <svg width={placed.width} height={placed.height} aria-hidden="true">
              <Arrow id="idle" />
              <Arrow id="active" />
              {edges
                .toSorted((a, b) => Number(a.active) - Number(b.active))
                .map((edge) => (
                  <path
                    key={`${edge.from} ${edge.to}`}
                    class={`edge ${edge.active ? "active" : ""} ${dimmed(edge.from, edge.to)}`}
                    d={placed.path(edge)}
                    marker-end={edge.active ? "url(#active)" : "url(#idle)"}
                  />
                ))}
            </svg>
            {nodes.map(draw)}
          </div>
        </div>
      </div>
      {children}
    </Card>
  );
}

function Arrow({ id }: { id: string }) {
  return (
    <marker id={id} refX="7" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto">
      <path class={`arrowhead ${id}`} d="M0 0l8 4-8 4z" />
    </marker>
  );
}

function BriefText({ node: { icon, name, brief = name, share } }: { node: DiagramNode }) {
  return (
    <>
      <Icon name={icon} />
      <strong>{brief}</strong>
      {share !== undefined && <span class="node-line">{percent(share)}</span>}
      {share !== undefined && <i class="node-share" style={{ width: `${100 * share}%` }} />}
    </>
  );
}

function NodeText({ node: { kind, icon, name, rate, size, share } }: { node: DiagramNode }) {
  return (
    <>
      <span class="node-kind">
        <Icon name={icon} />
        <span title={kind}>{kind}</span>
      </span>
      <strong>{name}</strong>
      <span class="node-line">
        <span>{rate}</span>
        {share !== undefined && (
          <b title="Share of the pipeline's time">
            <Icon name="clock" />
            {percent(share)}
          </b>
        )}
      </span>
      <span class="node-line faint">{size}</span>
      {share !== undefined && <i class="node-share" style={{ width: `${100 * share}%` }} />}
    </>
  );
}
