/** Finds the steps of a start that would undo a change by an operator. A node can restart at any time, unattended. */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { SCRAM_MECHANISMS, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import * as Effect from "effect/Effect"
import * as HashMap from "effect/HashMap"
import { stepText } from "./Report.ts"
import { saltOf } from "./Requests.ts"
import type { Declared, Remark, Step } from "./State.ts"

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
    if (Buffer.compare(stored.salt, saltOf(image.clusterId, user, mechanism)) !== 0) return "operator"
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
    const warn = (text: string): void => void drift.warnings.push({ line: step.line, text })
    const origin = "credentials" in step && (yield* originOfOther(image, step.name, users!.get(step.name)!.value!))
    if (origin === "operator") {
      drift.skipped.add(step)
      warn(
        `This change is skipped, because another password was set without a file: ${stepText(step)}. Update the file's password, or confirm it with "chronik-effect apply".`
      )
    } else if (origin === "file" || UNDOING.includes(step.kind))
      warn(
        `The cluster differs from the file, so this start will ${stepText(step)}. If that undoes an intended change, update the file and make that change again.`
      )
  }
  return drift
})
