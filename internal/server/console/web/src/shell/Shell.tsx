import type { ComponentChildren } from "preact";
import { useContext, useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { useAction } from "../api/hooks";
import { followStatus, live } from "../api/live";
import { actions } from "../api/routes";
import type { Catalog, Status } from "../api/schema";
import { SessionContext, useReadOnlyReason } from "../api/session";
import { compact, sentence, sum } from "../lib/format";
import { healthAfter, healthOf } from "../lib/health";
import { href, route } from "../lib/route";
import { hasNoData, standsBy } from "../lib/standby";
import { useStore } from "../lib/store";
import { toggleTheme } from "../lib/theme";
import { Button } from "../ui/controls";
import { Badge, Empty, Failure, Loading, Notice } from "../ui/feedback";
import { Icon } from "../ui/Icon";
import { DownloadNotice } from "../views/Download";
import { HealthNotice } from "../views/Overview";
import { Shortcuts } from "./Shortcuts";
import { nameOf, sections } from "./sections";

export function Brand() {
  return (
    <div class="brand">
      <img src="assets/icon.svg" alt="" width="26" height="26" />
      tridentd
    </div>
  );
}

export function Shell({ signOut }: { signOut: () => void }) {
  const { status, catalog, samples, lost, ended = false } = useStore(live);
  const {
    path: [id = "overview", ...path],
    params,
  } = useStore(route);
  const session = useContext(SessionContext);
  const readOnly = useReadOnlyReason();
  const cannotPause = status && standsBy(status) ? "This process is a standby. Pause the leader." : readOnly;
  const pausing = useAction();
  const main = useRef<HTMLElement>(null);

  const section = sections.find((s) => s.id === id);
  const health = lost ? healthAfter(status, ended) : status && healthOf(status, samples);
  const name = section && nameOf(section, catalog);
  const title = [health?.tone !== "ok" && health?.label, name, status?.pipeline, "tridentd"].filter(Boolean);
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
      <Sidebar current={id} status={status} catalog={catalog} />
      <header class="topbar">
        <strong>{status?.pipeline}</strong>
        <span role="status">{health && <Badge tone={health.tone}>{health.label}</Badge>}</span>
        {status && !hasNoData(status) && <span class="txid wide-only">txid {status.committed_txid}</span>}
        <div class="controls">
          {status && (
            <Button
              icon={status.paused ? "play" : "pause"}
              title={cannotPause}
              disabled={cannotPause !== undefined || pausing.busy || lost !== undefined}
              onClick={() => pausing.run(status.paused ? actions.resume : actions.pause)}
            >
              {status.paused ? "Resume" : "Pause"}
            </Button>
          )}
          <Shortcuts catalog={catalog} />
          <Button kind="quiet" icon="theme" title="Switch between light and dark" onClick={toggleTheme} />
          {session.token_required && <Button kind="quiet" icon="signOut" title="Sign out" onClick={signOut} />}
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        {health && (lost || id === "overview" || health.tone === "error") && <HealthNotice health={health} />}
        <Failure error={pausing.error} />
        <DownloadNotice />
        {status?.file && !lost && <FileNotice file={status.file} />}
        {!section && <Empty title="There is no such page" />}
        {section && !status && !lost && <Loading />}
        {section && status && (
          <Boundary key={page}>
            <section.View route={{ path, params }} status={status} catalog={catalog} />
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
      remedy={file.error?.remedy || `${file.error ? "correct the file, and " : ""}run \`tridentd reload ${file.path}\``}
    >
      {file.error && (
        <>
          The last reload has failed: <code class="excerpt">{file.error.message}</code>
        </>
      )}
    </Notice>
  );
}

function Sidebar({ current, status, catalog }: { current: string; status?: Status; catalog: Catalog }) {
  const rejected = sum(status?.rejected ?? [], (r) => r.count);
  return (
    <div class="sidebar">
      <Brand />
      <nav aria-label="Sections">
        {sections.map((section) => (
          <a key={section.id} href={href([section.id])} aria-current={section.id === current ? "page" : undefined}>
            <Icon name={section.id} />
            {nameOf(section, catalog)}
            {section.id === "rejected" && rejected > 0 && <Badge tone="warn">{compact(rejected)}</Badge>}
          </a>
        ))}
      </nav>
      <footer>
        <span title={status?.version}>{status?.version}</span>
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
