/** How the commands and the console read NAME=VALUE. */

export type Pair = readonly [name: string, value: string]

/** Splits at the first `=`, and keeps every space, as a header needs. Returns undefined if the text has no name. */
export function pairOf(text: string): Pair | undefined {
  const equals = text.indexOf("=")
  return equals > 0 ? [text.slice(0, equals), text.slice(equals + 1)] : undefined
}

/** Like `pairOf`, but drops the spaces around a config's name and value. */
export function configPairOf(text: string): Pair | undefined {
  const pair = pairOf(text)
  return pair && [pair[0].trim(), pair[1].trim()]
}
