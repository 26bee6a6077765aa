import { useState } from "preact/hooks";
import { useAction } from "../api/hooks";
import { Button } from "../ui/controls";
import { Failure, Notice } from "../ui/feedback";

export type Format = "csv" | "json";

const GUARD =
  "Text that begins with =, +, - or @ has a quote (') before it, so that no spreadsheet runs it as a formula.";

/** Returns the buttons that download rows, and the notice that says how the last download went. */
export function useDownload(formats: Format[], download: (format: Format) => Promise<void>) {
  const action = useAction();
  const [saved, setSaved] = useState<Format>();

  async function save(format: Format) {
    setSaved(undefined);
    await download(format);
    setSaved(format);
  }

  const buttons = formats.map((format) => (
    <Button
      key={format}
      icon="download"
      title={`Download all pages of these rows. ${format === "csv" ? GUARD : ""}`.trim()}
      disabled={action.busy}
      onClick={() => action.run(() => save(format))}
    >
      {format.toUpperCase()}
    </Button>
  ));
  const notice = (
    <>
      {action.busy && <Notice tone="info" title="Downloading the rows" />}
      <Failure error={action.error} />
      {saved === "csv" && (
        <Notice tone="info" title="The rows have been downloaded">
          {GUARD}
        </Notice>
      )}
    </>
  );
  return { buttons, notice };
}
