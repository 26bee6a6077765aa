import type { ComponentChildren } from "preact";
import { useContext, useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { useAction } from "../api/hooks";
import { followStatus, live } from "../api/live";
import { actions } from "../api/routes";
import type { Status } from "../api/schema";
import { SessionContext, useReadOnlyReason } from "../api/session";
import { compact, sentence, sum } from "../lib/format";
import { healthOf } from "../lib/health";
import { href, route } from "../lib/route";
import { useStore } from "../lib/store";
import { toggleTheme } from "../lib/theme";
import { Button } from "../ui/controls";
import { Badge, Empty, Failure, Loading, Notice } from "../ui/feedback";
import { Icon } from "../ui/Icon";
import { HealthNotice } from "../views/Overview";
import { Shortcuts } from "./Shortcuts";
import { sections } from "./sections";

export function Brand() {
  return (
    <div class="brand">
      <img src="assets/icon.svg" alt="" width="26" height="26" />
      tridentd
    </div>
  );
}

export function Shell({ signOut }: { signOut: () => void }) {
  const { status, samples, lost } = useStore(live);
  const {
    path: [id = "overview", ...path],
    params,
  } = useStore(route);
  const session = useContext(SessionContext);
  const readOnly = useReadOnlyReason();
  const pausing = useAction();
  const main = useRef<HTMLElement>(null);

  const section = sections.find((s) => s.id === id);
  const health = status && healthOf(status, samples);
  const badge = lost ? ({ tone: "error", label: "Disconnected" } as const) : health;
  const title = [badge?.tone !== "ok" && badge?.label, section?.name, status?.pipeline, "tridentd"].filter(Boolean);
  const titleText = title.join(" · ");
  const page = `${id}/${path[0] ?? ""}`;

  useEffect(followStatus, []);
  useEffect(() => {
    document.title = titleText;
  }, [titleText]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: each new page starts at its top
  useEffect(() => {
    scrollTo(0, 0);
    document.querySelector(".sidebar [aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [page]);

  return (
    <div class="shell">
      <button type="button" class="button skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Sidebar current={id} rejected={sum(status?.rejected ?? [], (r) => r.count)} version={status?.version} />
      <header class="topbar">
        <strong>{status?.pipeline}</strong>
        <span role="status">{badge && <Badge tone={badge.tone}>{badge.label}</Badge>}</span>
        {status && <span class="txid wide-only">txid {status.committed_txid}</span>}
        <div class="controls">
          {status && (
            <Button
              icon={status.paused ? "play" : "pause"}
              title={readOnly}
              disabled={readOnly !== undefined || pausing.busy || lost !== undefined}
              onClick={() => pausing.run(status.paused ? actions.resume : actions.pause)}
            >
              {status.paused ? "Resume" : "Pause"}
            </Button>
          )}
          <Shortcuts />
          <Button kind="quiet" icon="theme" title="Switch between light and dark" onClick={toggleTheme} />
          {session.token_required && <Button kind="quiet" icon="signOut" title="Sign out" onClick={signOut} />}
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        {lost && (
          <Notice tone="error" title="Disconnected: what you see may be out of date" remedy={lost.remedy}>
            {sentence(lost.message)} The console reconnects automatically.
          </Notice>
        )}
        <Failure error={pausing.error} />
        {health && !lost && (id === "overview" || health.tone === "error") && <HealthNotice health={health} />}
        {status?.file && !lost && <FileNotice file={status.file} />}
        {!section && <Empty title="There is no such page" />}
        {section && !status && !lost && <Loading />}
        {section && status && (
          <Boundary key={page}>
            <section.View route={{ path, params }} status={status} />
          </Boundary>
        )}
      </main>
    </div>
  );
}

/** Says that the pipeline's file is not what runs. */
function FileNotice({ file }: { file: NonNullable<Status["file"]> }) {
  if (file.reloading) {
    return (
      <Notice tone="warn" title="The pipeline is being reloaded">
        {sentence(file.reloading)} Until then, you see the previous version.
      </Notice>
    );
  }
  if (!file.differs) return null;
  return (
    <Notice
      tone="warn"
      title={`${file.path} differs from what runs`}
      remedy={file.error?.remedy || `run \`tridentd reload ${file.path}\``}
    >
      {file.error && `The last reload has failed: ${file.error.message}`}
    </Notice>
  );
}

function Sidebar({ current, rejected, version }: { current: string; rejected: number; version?: string }) {
  return (
    <div class="sidebar">
      <Brand />
      <nav aria-label="Sections">
        {sections.map(({ id, name }) => (
          <a key={id} href={href([id])} aria-current={id === current ? "page" : undefined}>
            <Icon name={id} />
            {name}
            {id === "rejected" && rejected > 0 && <Badge tone="warn">{compact(rejected)}</Badge>}
          </a>
        ))}
      </nav>
      <footer>
        <span title={version}>{version}</span>
        <a href="assets/licenses.txt">Licenses</a>
      </footer>
    </div>
  );
}

/** Keeps the navigation usable if a view throws. */
function Boundary({ children }: { children: ComponentChildren }) {
  const [error, reset] = useErrorBoundary((cause) => reportError(cause));
  if (!error) return <>{children}</>;
  return (
    <Notice tone="error" title="This page could not be shown" action={<Button onClick={reset}>Retry</Button>}>
      {String(error)}
    </Notice>
  );
}
