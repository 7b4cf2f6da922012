/** Finds the steps of a start that would undo a change by an operator. A node can restart at any time, unattended. */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { fileSalt, SCRAM_MECHANISMS, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import * as Effect from "effect/Effect"
import * as HashMap from "effect/HashMap"
import { type Remark, remarkOf } from "./Reasons.ts"
import { stepText } from "./Report.ts"
import type { Declared, Step } from "./State.ts"

export interface Drift {
  readonly skipped: Set<Step>
  readonly warnings: Array<Remark>
}

/** If the stored password differs, returns what has set it. The salt tells. */
const originOfOther = Effect.fnUntraced(function* (
  image: MetadataImage,
  user: string,
  password: string
): Effect.fn.Return<"file" | "operator" | undefined> {
  let origin: "file" | undefined
  for (const mechanism of SCRAM_MECHANISMS.values()) {
    const stored = image.scramCredentials(user, mechanism)
    if (stored === undefined) continue
    const { storedKey } = yield* scramCredential(mechanism, password, stored.salt, stored.iterations)
    if (sameHash(storedKey, stored.storedKey)) continue
    if (Buffer.compare(stored.salt, fileSalt(image.clusterId, user, mechanism)) !== 0) return "operator"
    origin = "file"
  }
  return origin
})

/** A new entry of the file looks like one that an operator has removed, so only a password can be kept. */
const UNDOING: ReadonlyArray<Step["kind"]> = ["createAcl", "createUser", "alterConfigs", "setQuota"]

export const driftOf = Effect.fnUntraced(function* (
  image: MetadataImage,
  { users }: Declared,
  steps: ReadonlyArray<Step>
): Effect.fn.Return<Drift> {
  const drift: Drift = { skipped: new Set(), warnings: [] }
  const [topic] = image.topics()
  if (topic === undefined && HashMap.isEmpty(image.acls) && HashMap.isEmpty(image.scramUsers)) return drift
  for (const step of steps) {
    const origin = "credentials" in step && (yield* originOfOther(image, step.name, users!.get(step.name)!.value!))
    if (origin === "operator") {
      drift.skipped.add(step)
      drift.warnings.push(remarkOf(step.line, { _tag: "password-skipped", change: stepText(step) }))
    } else if (origin === "file" || UNDOING.includes(step.kind))
      drift.warnings.push(remarkOf(step.line, { _tag: "drift-undone", change: stepText(step) }))
  }
  return drift
})
