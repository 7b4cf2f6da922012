/** Tells the warnings that need a confirmation from the notices, which are facts that are also true of intended changes. */

const NOTICES: ReadonlyArray<string> = [
  "group-created",
  "unread-records-deleted",
  "shift-limited",
  "shift-without-offset",
  "time-before-log",
  "time-in-minutes",
  "not-permitted",
  "retention-without-delete",
  "static-password",
  "plain-users-listed",
  "delegation-tokens",
  "oauth-login",
  "certificate-login",
  "anonymous-listener",
  "startup-file"
]

interface Leveled {
  readonly level: string
  readonly reason: { readonly _tag: string }
}

export const isLikelyMistake = ({ level, reason }: Leveled): boolean =>
  level === "warning" && !NOTICES.includes(reason._tag)
