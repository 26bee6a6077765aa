import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { type Route, route } from "../lib/route";
import { Icon, type IconName } from "./Icon";

interface ButtonProps {
  /** Without it, the button submits its form. */
  onClick?: () => void;
  icon?: IconName;
  /** The tooltip, and the name of a button that has only an icon. */
  title?: string;
  kind?: "primary" | "quiet";
  disabled?: boolean;
  pressed?: boolean;
  children?: ComponentChildren;
}

export function Button({ onClick, icon, title, kind, disabled, pressed, children }: ButtonProps) {
  return (
    <button
      type={onClick ? "button" : "submit"}
      class={`button ${kind ?? ""} ${children ? "" : "square"}`}
      title={title}
      aria-label={children ? undefined : title}
      aria-pressed={pressed}
      disabled={disabled}
      onClick={onClick}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

/** A row of fields. `onSubmit` gets the texts of the fields with a given name. */
export function Form(props: { onSubmit: (values: (name: string) => string[]) => void; children: ComponentChildren }) {
  return (
    <form
      class="form"
      onSubmit={(event) => {
        event.preventDefault();
        const data = new FormData(event.currentTarget);
        props.onSubmit((name) => data.getAll(name).map(String));
      }}
    >
      {props.children}
    </form>
  );
}

interface FieldProps {
  label: string;
  name: string;
  /** A new value replaces the text, unless the user has typed since the last navigation. */
  initial?: string;
  placeholder?: string;
  required?: boolean;
  /** Accepts only whole numbers. */
  whole?: boolean;
  secret?: boolean;
  wide?: boolean;
}

export function Field({ label, name, initial, placeholder, required, whole, secret, wide }: FieldProps) {
  const input = useRef<HTMLInputElement>(null);
  const typedAt = useRef<Route>(null);
  useLayoutEffect(() => {
    if (input.current && typedAt.current !== route.value) input.current.value = initial ?? "";
  }, [initial]);
  return (
    <label class={`field ${whole ? "narrow" : wide ? "wide" : ""}`}>
      <span>{label}</span>
      <input
        ref={input}
        {...(secret ? { type: "password" } : { type: "text" })}
        name={name}
        placeholder={placeholder}
        required={required}
        inputMode={whole ? "numeric" : undefined}
        pattern={whole ? "[0-9]+" : undefined}
        title={whole ? "A whole number" : undefined}
        autocomplete="off"
        spellcheck={false}
        onInput={() => {
          typedAt.current = route.value;
        }}
      />
    </label>
  );
}

interface ChoiceProps<T extends string> {
  label: string;
  value: T;
  options: readonly (readonly [value: T, name: string])[];
  onChange: (value: T) => void;
}

export function Select<T extends string>({ label, value, options, onChange }: ChoiceProps<T>) {
  return (
    <label class="field">
      <span>{label}</span>
      <select value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
        {options.map(([option, name]) => (
          <option key={option} value={option}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}

export function Segments<T extends string>({ label, value, options, onChange }: ChoiceProps<T>) {
  return (
    <fieldset class="segments" aria-label={label}>
      {options.map(([option, name]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {name}
        </button>
      ))}
    </fieldset>
  );
}

/** A search box that filters as the user types. */
export function Filter(props: { label: string; value: string; onChange: (text: string) => void }) {
  return (
    <label class="filter">
      <Icon name="search" />
      <input
        type="search"
        aria-label={props.label}
        placeholder={props.label}
        value={props.value}
        onInput={(event) => props.onChange(event.currentTarget.value)}
      />
    </label>
  );
}

interface PagerProps {
  /** Each is absent at its end of the list. */
  previous?: () => void;
  next?: () => void;
  names?: [previous: string, next: string];
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

export function Pager({ previous, next, names = ["Previous", "Next"], actions, children }: PagerProps) {
  return (
    <footer class="pager">
      <div>{children}</div>
      {actions}
      {(previous || next) && (
        <div class="controls">
          <button type="button" class="button" disabled={!previous} onClick={previous}>
            <Icon name="left" />
            {names[0]}
          </button>
          <button type="button" class="button" disabled={!next} onClick={next}>
            {names[1]}
            <Icon name="right" />
          </button>
        </div>
      )}
    </footer>
  );
}
