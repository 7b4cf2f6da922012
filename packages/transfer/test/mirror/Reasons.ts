/** Makes and matches the reasons that the mirror's parts return. */
import { expect } from "vitest"
import { type MirrorReason, mirrorText } from "../../src/mirror/state/MirrorReason.ts"

/** Matches a reason whose sentence contains a text or matches a pattern. */
export const saying = (text: string | RegExp): unknown =>
  expect.toSatisfy((reason: MirrorReason) =>
    typeof text === "string" ? mirrorText(reason).includes(text) : text.test(mirrorText(reason))
  )

/** Returns a follower's problem, whose sentence contains `detail`. */
export const rejected = (detail: string): MirrorReason => ({ _tag: "change-rejected", detail })
