/** Compares a command's output with what the manual shows. Words must be equal, but values that change between runs may differ. */
export interface Shown {
  readonly text: string
  /** A regular expression. The shown lines that it matches count as `...`. */
  readonly varies?: string | undefined
}

const NUMBER = String.raw`\d+(?:[.,]\d+)*`
const DURATION = String.raw`${NUMBER} ?(?:ns|µs|ms|s|min|m|h|d)\b`
const DURATIONS = `${DURATION}(?: ?${DURATION})*`
const SIZE = String.raw`${NUMBER} ?(?:[KMGTk]i?)?B\b`
const UUID = "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
const PATH = String.raw`(?<![^\s"'(=])~?/[\w.@-]+/[\w./@-]*[\w/]`

/** How each kind of value looks in the manual, and what may stand in its place. The first match decides. */
const VALUES: ReadonlyArray<readonly [shown: string, real: string]> = [
  [UUID, UUID],
  [PATH, String.raw`~?/\S+`],
  // Kafka's ids are in Base64. A digit or adjacent capitals tell them from long names.
  [
    String.raw`(?<![\w-])(?=[\w-]*[a-z])(?=[\w-]*[A-Z])(?=[\w-]*(?:\d|[A-Z]{2}))[\w-]{22}(?![\w-])`,
    String.raw`[\w-]{22}`
  ],
  [String.raw`\b(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{6,}\b`, "[0-9a-f]{6,}"],
  [DURATIONS, DURATIONS],
  [SIZE, SIZE],
  [NUMBER, NUMBER],
  [String.raw` \.\.\.$`, ".*"]
]
const TOKEN = new RegExp(`${VALUES.map(([shown]) => `(${shown})`).join("|")}|[^\\w ]`, "gu")
const BAR = /\|[ █▓░]+\||[▁-▓]+/g
/** Vitest sorts the parts of its duration by their size. */
const VITEST_PARTS = /(?<=Duration +\S+) \(.*/
/** On a busy host, a trace can show stalls and a record's age, and a backup or a restore can show its progress. */
const STALL = /^! (event-loop|garbage-collection|disk)\b|^The oldest record was |^[A-Z][\w -]*: \d+%$/
/** A frozen follower has this cause if the freeze began during its write, which a page cannot arrange or prevent. */
const FROZEN_IN_WRITE = /^Event loop stall on node (\d+):/
const FROZEN = "Waiting for node $1, mostly for its process or the network:"

const linesOf = (text: string): ReadonlyArray<string> =>
  text
    .split("\n")
    .map((line) => line.replace(VITEST_PARTS, "").replace(BAR, " ").replace(/\s+/g, " ").trim())
    .map((line) => line.replace(FROZEN_IN_WRITE, FROZEN))
    .filter((line) => line !== "" && !STALL.test(line))

function patternOf(line: string): RegExp {
  const replace = (token: string, ...groups: ReadonlyArray<unknown>): string =>
    VALUES.find((_, i) => groups[i] !== undefined)?.[1] ?? `\\${token}`
  return new RegExp(`^${line.replace(TOKEN, replace)}$`)
}

/** Returns the first difference as a sentence, or undefined if the output has the shape shown. */
export function difference({ text, varies }: Shown, output: string): string | undefined {
  const real = linesOf(output)
  /** The lines of the output at which the comparison can continue, in ascending order. */
  let places = [0]
  for (const line of linesOf(text)) {
    if (line === "..." || (varies !== undefined && new RegExp(varies).test(line))) {
      places = [...real.keys(), real.length].slice(places[0])
      continue
    }
    const pattern = patternOf(line)
    places = places.filter((at) => at < real.length && pattern.test(real[at]!)).map((at) => at + 1)
    if (places.length === 0) return `The output does not have this line in its place: ${line}`
  }
  const surplus = real[places.at(-1)!]
  return surplus === undefined ? undefined : `The page does not show this line: ${surplus}`
}
