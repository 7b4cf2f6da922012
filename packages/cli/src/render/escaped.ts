/** Makes decoded records and a registry's texts safe for a terminal. The escapes are JSON's, so JSON keeps its meaning. */

const escapeOf = (character: string): string =>
  character
    .split("")
    .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
    .join("")

/** Escapes control and format characters, except for line feeds and tabs. */
export const escapedText = (text: string): string =>
  text.replaceAll("\r\n", "\n").replace(/[^\P{Cc}\n\t]|[\p{Cf}\p{Zl}\p{Zp}]/gu, escapeOf)

/** Returns valid JSON as one line. A raw line break or tab can only be whitespace between its tokens. */
export const escapedJson = (json: string): string => escapedText(json.replace(/[\n\r\t]/g, " "))
