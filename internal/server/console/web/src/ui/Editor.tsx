import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Completion, complete } from "../lib/complete";
import type { Readable } from "../lib/sql";
import { Code } from "./Code";

interface Props {
  text: string;
  onInput: (text: string) => void;
  onRun: () => void;
  /** What completion offers. */
  tables: Readable[];
  /** The offsets of mistakes. */
  mistakes: number[];
  field: RefObject<HTMLTextAreaElement | null>;
}

/** Replaces the text from an offset, by default the start of the selection, to the end of the selection. */
export function insert(field: HTMLTextAreaElement, text: string, from = field.selectionStart): void {
  field.focus();
  field.setSelectionRange(from, field.selectionEnd);
  document.execCommand("insertText", false, text); // unlike setRangeText, it can be undone
}

/**
 * An editor for SQL. It is a transparent textarea on top of the colored text, so that selection, undo, input methods
 * and screen readers work as in any other field.
 */
export function Editor({ text, onInput, onRun, tables, mistakes, field }: Props) {
  const code = useRef<HTMLPreElement>(null);
  const [completion, setCompletion] = useState<Completion>();
  const [selected, setSelected] = useState(0);
  // Enter begins a new line unless the user has turned to the list, because a word can also be a new alias.
  const [choosing, setChoosing] = useState(false);
  const close = () => setCompletion(undefined);

  function suggest({ value, selectionStart }: HTMLTextAreaElement, requested = false) {
    const found = complete(value, selectionStart, tables);
    setCompletion(found.suggestions.length > 0 ? found : undefined);
    setSelected(0);
    setChoosing(requested);
  }

  function choose(index: number) {
    setSelected(index);
    setChoosing(true);
  }

  function accept(index: number) {
    const suggestion = completion?.suggestions[index];
    if (suggestion && field.current) insert(field.current, suggestion.text, completion.from);
    close();
  }

  /** Returns what a key does, or undefined if it is left to the browser. */
  function actionOf({ key, ctrlKey, metaKey, shiftKey, isComposing }: KeyboardEvent): (() => void) | undefined {
    if (isComposing) return undefined;
    if (key === "Enter" && (ctrlKey || metaKey)) return onRun;
    if (key === " " && ctrlKey) return () => field.current && suggest(field.current, true);
    if (!completion || shiftKey) return undefined;
    const count = completion.suggestions.length;
    if (key === "ArrowDown") return () => choose((selected + 1) % count);
    if (key === "ArrowUp") return () => choose((selected + count - 1) % count);
    if (key === "Tab" || (key === "Enter" && choosing)) return () => accept(selected);
    return key === "Escape" ? close : undefined;
  }

  function onKeyDown(event: KeyboardEvent) {
    const action = actionOf(event);
    if (action === onRun || /^(?:ArrowLeft|ArrowRight|Home|End|PageUp|PageDown)$/.test(event.key)) close();
    if (!action) return;
    event.preventDefault();
    event.stopPropagation();
    action();
  }

  return (
    <div class="editor">
      <Code text={text} mistakes={mistakes} element={code} decorative />
      <textarea
        ref={field}
        value={text}
        aria-label="Query"
        aria-invalid={mistakes.length > 0}
        aria-autocomplete="list"
        aria-controls={completion && "suggestions"}
        aria-activedescendant={completion && `suggestion-${selected}`}
        autocapitalize="off"
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => {
          onInput(event.currentTarget.value);
          const typed = event instanceof InputEvent ? event : undefined;
          const continuesName = /^[\p{L}\p{N}_."]$/u.test(typed?.data ?? "");
          const corrects = completion && typed?.inputType === "deleteContentBackward";
          if (continuesName || corrects) suggest(event.currentTarget);
          else close();
        }}
        onKeyDown={onKeyDown}
        onPointerDown={close}
        onBlur={close}
      />
      {completion && <Suggestions completion={completion} selected={selected} code={code} onAccept={accept} />}
    </div>
  );
}

/** The place of the character at an offset of an element's text. */
function boxAt(element: HTMLElement, offset: number): DOMRect {
  const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  let rest = offset;
  for (let node = texts.nextNode(); node instanceof Text; node = texts.nextNode()) {
    if (rest < node.length) {
      const range = new Range();
      range.setStart(node, rest);
      range.setEnd(node, rest + 1);
      return range.getClientRects()[0] ?? element.getBoundingClientRect();
    }
    rest -= node.length;
  }
  return element.getBoundingClientRect();
}

interface SuggestionsProps {
  completion: Completion;
  selected: number;
  code: RefObject<HTMLPreElement | null>;
  onAccept: (index: number) => void;
}

function Suggestions({ completion, selected, code, onAccept }: SuggestionsProps) {
  const list = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!list.current || !code.current) return;
    const [word, frame] = [boxAt(code.current, completion.from), code.current.getBoundingClientRect()];
    list.current.style.left = `${Math.max(0, Math.min(word.left - frame.left, frame.width - list.current.offsetWidth))}px`;
    list.current.style.top = `${word.bottom - frame.top}px`;
    list.current.children[selected]?.scrollIntoView({ block: "nearest" });
  }, [completion, selected, code]);

  return (
    <div id="suggestions" class="suggestions" ref={list} role="listbox" aria-label="Suggestions" tabIndex={-1}>
      {completion.suggestions.map(({ text, note }, i) => (
        <div
          key={text}
          id={`suggestion-${i}`}
          role="option"
          tabIndex={-1}
          aria-selected={i === selected}
          onMouseDown={(event) => {
            event.preventDefault(); // the field keeps the focus
            onAccept(i);
          }}
        >
          <code>{text}</code>
          <small>{note}</small>
        </div>
      ))}
    </div>
  );
}
