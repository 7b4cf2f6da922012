/** The color theme: light, dark, or the system setting. The browser remembers the choice. */
const NAMES = ["auto", "light", "dark"] as const
export type Theme = (typeof NAMES)[number]

const KEY = "chronik-theme"

export const themeOf = (): Theme => NAMES.find((name) => name === localStorage.getItem(KEY)) ?? "auto"

export const nextTheme = (theme: Theme): Theme => NAMES[(NAMES.indexOf(theme) + 1) % NAMES.length]!

export function applyTheme(theme: Theme): void {
  localStorage.setItem(KEY, theme)
  document.documentElement.style.colorScheme = theme === "auto" ? "" : theme
}
