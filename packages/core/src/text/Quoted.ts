/** Quotes a word of a command that the reader may paste into a shell. */
export const quoted = (word: string): string =>
  /^[\w.,:=/@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
