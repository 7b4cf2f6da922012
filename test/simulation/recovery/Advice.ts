/** Reads a message as an operator in a hurry does: it takes the commands and the flags, and skips the conditions. */

/** The commands that need nothing but a bucket or the address of a broker. */
const RUNNABLE = /^(archive (retire|verify|status)|restore) s3:/
const VALUES = {
  at: /--(?:restore-)?at (\d{4}-[\d-]+T[\d:.]+Z)/,
  timeline: /--(?:restore-)?timeline (?:to )?([\da-f]{16})/
}

export interface PointFlags {
  readonly at?: string | undefined
  readonly timeline?: string | undefined
}

const unquoted = (text: string): string => text.replaceAll(/"[^"\n]*"/g, "")

/** Returns the quoted commands that have no placeholder other than the location. */
export function commandsIn(text: string, location: string): ReadonlyArray<ReadonlyArray<string>> {
  const quoted = [...text.matchAll(/"(?:chronik-effect )?([^"\n]*)"/g)].map(([, one]) =>
    one!.replace("LOCATION", location)
  )
  return [...new Set(quoted)]
    .filter((command) => RUNNABLE.test(command) && !/\b[A-Z]{2,}\b/.test(command))
    .map((command) => command.split(" "))
}

/** Returns whether an error leaves the choice of a timeline to the operator. */
export const demandsTimeline = (error: string): boolean =>
  /(?<!without --restore-at and )--(restore-)?timeline/.test(unquoted(error)) && !VALUES.timeline.test(unquoted(error))

/** Returns each change of the flags that an error suggests. */
export function flagsAfter(error: string, flags: PointFlags): ReadonlyArray<PointFlags> {
  const text = unquoted(error)
  const at = VALUES.at.exec(text)?.[1]
  const timeline = VALUES.timeline.exec(text)?.[1]
  // Such an error offers two ways, and the time belongs to the second.
  if (text.includes(`${timeline}, without --restore-at`)) return [{ timeline }, ...(at ? [{ ...flags, at }] : [])]
  return [
    ...(/(without|remove) --restore-at|omit the time/i.test(text) ? [{}] : []),
    ...((at ?? timeline) === undefined ? [] : [{ at: at ?? flags.at, timeline: timeline ?? flags.timeline }])
  ]
}

export const wordsOf = ({ at, timeline }: PointFlags, prefix = "--"): Array<string> => [
  ...(at === undefined ? [] : [`${prefix}at`, at]),
  ...(timeline === undefined ? [] : [`${prefix}timeline`, timeline])
]
