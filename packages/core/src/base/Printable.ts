/** Makes text from a client or peer safe for a single log line by escaping control characters and line separators. */
export const printable = (text: string): string =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`)

/** Cuts text from a client to `lengthMax` characters. It copies them, because a slice would retain the whole string. */
export const shortened = (text: string, lengthMax = 512): string =>
  text.length <= lengthMax ? text : [...text.slice(0, lengthMax - 1), "…"].join("")
