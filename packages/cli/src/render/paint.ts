/**
 * Terminal colors, for streams that support them.
 *
 * This replaces `styleText`, because importing `node:util` as an ES module loads all of its exports and adds 2-3 ms to
 * startup.
 */
const CODES = { bold: 1, dim: 2, red: 31, green: 32, yellow: 33 } as const

export type Style = keyof typeof CODES
export type Paint = (style: Style, text: string) => string

export const plain: Paint = (_style, text) => text

const colored: Paint = (style, text) => `\u001b[${CODES[style]}m${text}\u001b[0m`

/** Chooses whether to use colors. Honors NO_COLOR (https://no-color.org) and FORCE_COLOR. */
export function paintFor(
  stream: { readonly isTTY?: boolean },
  env: Readonly<Record<string, string | undefined>>
): Paint {
  if ((env.NO_COLOR ?? "") !== "") return plain
  if ((env.FORCE_COLOR ?? "") !== "" && env.FORCE_COLOR !== "0") return colored
  return stream.isTTY === true && env.TERM !== "dumb" ? colored : plain
}
