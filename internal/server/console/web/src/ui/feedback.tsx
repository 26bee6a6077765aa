import type { ComponentChildren } from "preact";
import type { ApiError } from "../api/client";
import type { Resource } from "../api/hooks";
import { live } from "../api/live";
import { sentence } from "../lib/format";
import { useStore } from "../lib/store";
import { Button } from "./controls";
import { Icon, type IconName } from "./Icon";

export type Tone = "ok" | "warn" | "error" | "info";

export function Badge({ tone, children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone ?? ""}`}>{children}</span>;
}

interface NoticeProps {
  tone: Tone;
  title: ComponentChildren;
  remedy?: string;
  footnote?: string;
  action?: ComponentChildren;
  children?: ComponentChildren;
}

/** Shows the parts of a message that are in backquotes as code. */
const withCode = (text: string) =>
  text.split(/`([^`]+)`/).map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part));

export function Notice({ tone, title, remedy, footnote, action, children }: NoticeProps) {
  return (
    <div class={`notice ${tone}`} role={tone === "error" ? "alert" : undefined}>
      <Icon name={tone} />
      <div class="notice-text">
        <strong>{title}</strong>
        {children && <p>{children}</p>}
        {remedy && (
          <p>
            <b>What to do:</b> {withCode(sentence(remedy))}
          </p>
        )}
        {footnote && <small class="hint">{footnote}</small>}
      </div>
      {action}
    </div>
  );
}

export function Failure({ error, retry }: { error?: ApiError; retry?: () => void }) {
  if (!error) return null;
  const action = retry && !error.positions && <Button onClick={retry}>Retry</Button>;
  return <Notice tone="error" title={sentence(error.message)} remedy={error.remedy} action={action} />;
}

/** What the daemon says about the rows that follow, such as that their view has been removed. */
export function RowWarnings({ texts }: { texts?: string[] }) {
  return (
    <>
      {texts?.map((text) => (
        <Notice key={text} tone="warn" title="About these rows">
          {text}
        </Notice>
      ))}
    </>
  );
}

export function Empty(props: { title: string; icon?: IconName; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <Icon name={props.icon ?? "empty"} />
      <strong>{props.title}</strong>
      {props.children && <p>{props.children}</p>}
    </div>
  );
}

export function Loading({ text }: { text?: string }) {
  return (
    <div class="loading" role="status" aria-label="Loading">
      {text && <p class="faint">{text}…</p>}
      <i />
      <i />
      <i />
    </div>
  );
}

interface LoadedProps<T> {
  from: Resource<T>;
  /** What the daemon is doing, for a request that can take long. It is also shown when the user asks again. */
  waiting?: string;
  children: (data: T) => ComponentChildren;
}

/** Shows a resource's data, its error, or a placeholder until there is one of them. */
export function Loaded<T>({ from, waiting, children }: LoadedProps<T>) {
  // The shell reports a daemon that has gone, so a page needs no second notice.
  const { lost } = useStore(live);
  if (lost && from.error && from.data === undefined)
    return <Empty title="This will be shown when the daemon is back" />;
  if (from.pending && waiting) return <Loading text={waiting} />;
  const stale = from.data !== undefined && (from.error?.status === 0 || lost !== undefined);
  return (
    <>
      {!stale && <Failure error={from.error} retry={from.reload} />}
      {from.data !== undefined ? children(from.data) : !from.error && <Loading text={waiting} />}
    </>
  );
}

/** A horizontal bar that repeats a number next to it. */
export function Meter({ fraction, tone }: { fraction: number; tone?: Tone }) {
  return (
    <span class={`meter ${tone ?? ""}`} aria-hidden="true">
      <i style={{ width: `${100 * Math.min(1, Math.max(0, fraction || 0))}%` }} />
    </span>
  );
}
