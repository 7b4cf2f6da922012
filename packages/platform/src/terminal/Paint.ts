/**
 * Terminal colors, for streams that support them.
 *
 * `util.styleText` does not fit. `Output` would escape its control characters, and it ignores NO_COLOR, with a warning,
 * if FORCE_COLOR is set too.
 */
const CODES = { bold: 1, dim: 2, red: 31, green: 32, yellow: 33 } as const

export type Style = keyof typeof CODES
export type Paint = (style: Style, text: string) => string

export const plain: Paint = (_style, text) => text

/**
 * Stands for the start of a control sequence until the text around it has been escaped. It is random and never
 * printed, so a client cannot put it into a name.
 */
const CONTROL = `<${Math.random()}>`

export const CLEAR_SCREEN: string = `${CONTROL}H${CONTROL}J`
export const CLEAR_LINE: string = `${CONTROL}G${CONTROL}K`

export const withControls = (escaped: string): string => escaped.replaceAll(CONTROL, "\u001b[")

const colored: Paint = (style, text) => `${CONTROL}${CODES[style]}m${text}${CONTROL}0m`

/** Chooses whether to use colors. Honors NO_COLOR (https://no-color.org) and FORCE_COLOR. */
export function paintFor(
  stream: { readonly isTTY?: boolean },
  env: Readonly<Record<string, string | undefined>>
): Paint {
  if ((env.NO_COLOR ?? "") !== "") return plain
  if ((env.FORCE_COLOR ?? "") !== "" && env.FORCE_COLOR !== "0") return colored
  return stream.isTTY === true && env.TERM !== "dumb" ? colored : plain
}
