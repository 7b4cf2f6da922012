/** Ends a text with one full stop, unless it is a question. Pass `""` as `end` for a text that goes inside a sentence. */
export const endSentence = (text: string, end: "." | "" = "."): string =>
  text.endsWith("?") ? text : text.replace(/\.?$/, end)
