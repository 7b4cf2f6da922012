/** Recognizes the errors of releases that sent no reason, by their text. */
import type { AdminReason } from "@chronik-effect/core/model/AdminReason.ts"

const TEXTS: ReadonlyArray<readonly [tag: string, text: RegExp, reason: AdminReason]> = [
  [
    "Unavailable",
    /^(The admin port has reached its limit|This node has memory for \d+ streams)/,
    { _tag: "overloaded" }
  ],
  ["Unauthorized", /^This node requires its admin key/, { _tag: "key-required" }],
  ["Unauthorized", /^(This is not the admin key|The metrics key opens only)/, { _tag: "key-rejected" }],
  [
    "Unauthorized",
    /^(This node has no listener with SASL|The client certificate identifies no user)/,
    { _tag: "login-not-offered" }
  ]
]

export const olderReasonOf = (tag: string, message: string): AdminReason | undefined =>
  TEXTS.find(([known, text]) => known === tag && text.test(message))?.[2]
