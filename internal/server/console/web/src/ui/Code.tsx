import type { Ref } from "preact";
import { useEffect, useState } from "preact/hooks";
import { isCode, type Token, tokensOf } from "../lib/tokens";
import { Button } from "./controls";

interface CodeProps {
  text: string;
  /** The offsets of mistakes. */
  mistakes?: number[];
  /** Another element presents the text to screen readers. */
  decorative?: boolean;
  element?: Ref<HTMLPreElement>;
}

/** SQL with colors and line numbers. Its text nodes hold exactly the text, and a final line feed. */
export function Code({ text, mistakes = [], decorative, element }: CodeProps) {
  const tokens = tokensOf(`${text}\n`);
  // A mistake at the end of the query marks its last token.
  const marked = mistakes.map((offset) => tokens.findLast((token) => isCode(token) && token.start <= offset));
  const classOf = (token: Token, next?: Token) => {
    const kind = token.kind === "word" && next?.text === "(" ? "function" : token.kind;
    return `sql-${kind}${marked.includes(token) ? " mistake" : ""}`;
  };

  const lines: { text: string; class: string }[][] = [[]];
  for (const [i, token] of tokens.entries()) {
    for (const part of token.text.split(/(?<=\n)/)) {
      lines.at(-1)?.push({ text: part, class: classOf(token, tokens[i + 1]) });
      if (part.endsWith("\n")) lines.push([]);
    }
  }
  return (
    <pre class="code" ref={element} aria-hidden={decorative}>
      {lines.slice(0, -1).map((line, i) => (
        <span key={i} class="line">
          {line.map((part, k) => (
            <span key={k} class={part.class}>
              {part.text}
            </span>
          ))}
        </span>
      ))}
    </pre>
  );
}

const COPIED_MS = 1500;

/** Browsers offer the clipboard only to pages from this machine or over TLS, so elsewhere there is no button. */
export function CopyButton({ text, title }: { text: string; title: string }) {
  const [copied, setCopied] = useState(false);
  useEffect(() => {
    const timer = copied ? setTimeout(() => setCopied(false), COPIED_MS) : undefined;
    return () => clearTimeout(timer);
  }, [copied]);
  if (!navigator.clipboard) return null;
  return (
    <Button
      kind="quiet"
      icon={copied ? "ok" : "copy"}
      title={copied ? "Copied" : title}
      onClick={() => navigator.clipboard.writeText(text).then(() => setCopied(true))}
    />
  );
}
