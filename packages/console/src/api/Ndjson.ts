/** Parses the lines of a streaming admin call. */

export interface Lines {
  readonly items: ReadonlyArray<unknown>
  /** The error that ended the stream, if the last line reports one. */
  readonly failed: { readonly _tag: string; readonly message: string } | undefined
}

/** Blank lines are keep-alives, and carry no item. */
export function parseLines(lines: ReadonlyArray<string>): Lines {
  const values = lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Pick<Lines, "failed">)
  const failed = values.at(-1)?.failed
  return typeof failed === "object" ? { items: values.slice(0, -1), failed } : { items: values, failed: undefined }
}
