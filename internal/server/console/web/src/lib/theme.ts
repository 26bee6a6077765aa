import { Store } from "./store";

export type Theme = "light" | "dark";

const STORAGE_KEY = "tridentd.theme";
const systemDark = matchMedia("(prefers-color-scheme: dark)");
const system = (): Theme => (systemDark.matches ? "dark" : "light");

export const theme = new Store<Theme>("light");

function apply(): void {
  const chosen = localStorage.getItem(STORAGE_KEY);
  const value = chosen === "light" || chosen === "dark" ? chosen : system();
  document.documentElement.dataset.theme = value;
  theme.set(value);
}

/** Switches to the other theme. Choosing the system's theme follows the system again. */
export function toggleTheme(): void {
  const next = theme.value === "dark" ? "light" : "dark";
  if (next === system()) localStorage.removeItem(STORAGE_KEY);
  else localStorage.setItem(STORAGE_KEY, next);
  apply();
}

systemDark.addEventListener("change", apply);
apply();
