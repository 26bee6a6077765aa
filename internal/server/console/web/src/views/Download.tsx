import { useEffect } from "preact/hooks";
import { type ApiError, asApiError } from "../api/client";
import { sentence } from "../lib/format";
import { type Route, route } from "../lib/route";
import { Store, useStore } from "../lib/store";
import { Button } from "../ui/controls";
import { Notice } from "../ui/feedback";

type Format = "csv" | "json";
type Download = (format: Format, signal: AbortSignal) => Promise<void>;

const GUARD =
  "Text that begins with =, +, - or @ has a quote (') before it, so that no spreadsheet runs it as a formula.";

/** The last download. It goes on when the user leaves its page, and its outcome is shown where the user then is. */
const last = new Store<{ running?: AbortController; endedAt?: Route; saved?: Format; error?: ApiError }>({});

async function save(download: Download, format: Format) {
  const running = new AbortController();
  last.set({ running });
  try {
    await download(format, running.signal);
    last.set({ endedAt: route.value, saved: format });
  } catch (cause) {
    last.set(running.signal.aborted ? {} : { endedAt: route.value, error: asApiError(cause) });
  }
}

const cancel = () => last.value.running?.abort();

export function DownloadButtons({ formats, download }: { formats: Format[]; download: Download }) {
  const { running } = useStore(last);
  return formats.map((format) => (
    <Button
      key={format}
      icon="download"
      title={`Download all pages of these rows. ${format === "csv" ? GUARD : ""}`.trim()}
      disabled={running !== undefined}
      onClick={() => save(download, format)}
    >
      {format.toUpperCase()}
    </Button>
  ));
}

/** Says how the last download is going. Signing out removes it, which cancels the download. */
export function DownloadNotice() {
  const { running, endedAt, saved, error } = useStore(last);
  const visit = useStore(route);
  useEffect(() => cancel, []);
  if (running)
    return <Notice tone="info" title="Downloading the rows" action={<Button onClick={cancel}>Cancel</Button>} />;
  if (endedAt !== visit) return null;
  if (error)
    return (
      <Notice tone="error" title="The download has failed" remedy={error.remedy}>
        {sentence(error.message)}
      </Notice>
    );
  if (saved !== "csv") return null;
  return (
    <Notice tone="info" title="The rows have been downloaded">
      {GUARD}
    </Notice>
  );
}
