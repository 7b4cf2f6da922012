/**
 * Imports the user files that an administrator of the host has put into the data directory (`core/security/PendingUser`).
 * It runs before the node serves any client, and again whenever a file appears.
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { PENDING_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { decodePendingUser, warningFile } from "@chronik-effect/core/security/PendingUser.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Cause, Effect, Queue } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import { logAssertion } from "../actor/Assertions.ts"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { Disk, DiskError, readWhole, writeWhole } from "../io/disk/Disk.ts"
import { watchFolder } from "../io/disk/FolderWatch.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { deriveConditions } from "../observe/NodeHealth.ts"
import { credentialChanges, makeUndoCheck } from "./Revocations.ts"

const _tag = "user-import-failing"
type ImportFailure = ReasonOf<NodeReason, typeof _tag>

const FIBER = {
  name: "user import",
  part: "clients",
  waits: { queue: "a user file in the data directory" },
  restart: withBackoff
} as const

export const importUsers = Effect.fnUntraced(function* (directory: string) {
  const disk = yield* Disk
  const store = yield* MetadataStore
  const { audit } = yield* AccessControl
  const undoneBy = yield* makeUndoCheck
  const folder = disk.join(directory, PENDING_USERS)

  /** The files that the last round could not import, and the folder if it is not watched. */
  const failures = new Map<string, ImportFailure>()
  yield* deriveConditions(() => [...failures.values()])
  const fail = (failure: ImportFailure): Effect.Effect<void> =>
    Effect.suspend(() => {
      const isNew = !failures.has(failure.path)
      failures.set(failure.path, failure)
      return isNew ? Effect.logWarning(conditionOf(failure).message) : Effect.void
    })
  const failWatch = (cause: string): Effect.Effect<void> => fail({ _tag, path: folder, state: "unwatched", cause })
  const finish = (path: string, log: Effect.Effect<void>): Effect.Effect<void> => {
    disk.remove(path)
    failures.delete(path)
    return log
  }

  const importFile = Effect.fnUntraced(function* (path: string) {
    const found = decodePendingUser(new TextDecoder().decode(readWhole(disk, path)))
    if (found === undefined) return yield* fail({ _tag, path, state: "invalid" })
    const changes = found.credentials.map(({ mechanism, ...credential }) => ({ mechanism, credential }))
    const rejection = (yield* undoneBy(credentialChanges(found.user, changes)))?.message
    if (rejection) {
      writeWhole(disk, folder, warningFile(found.user), new TextEncoder().encode(rejection))
      return yield* finish(path, Effect.logWarning(`Discarded ${path}. ${rejection}`))
    }
    const result = yield* store.propose({ _tag: "AlterScramCredentials", user: found.user, changes })
    if (result._tag === "Rejected") return yield* fail({ _tag, path, state: "failed", cause: result.message })
    audit?.logChange(audit.node, "AlterUserScramCredentials", `${found.user} (from the data directory)`, "done")
    // Delete the file only after the change is in the log. After a crash in between, the user is imported again.
    yield* finish(path, Effect.logInfo(`Imported the user ${found.user} from ${folder}.`))
  })

  const importAll = Effect.gen(function* () {
    const paths = disk.list(folder).flatMap((name) => (name.endsWith(".json") ? disk.join(folder, name) : []))
    for (const path of failures.keys()) if (path !== folder && !paths.includes(path)) failures.delete(path)
    for (const path of paths) {
      yield* Effect.catchCause(importFile(path), (cause) =>
        Effect.andThen(logAssertion(cause), fail({ _tag, path, state: "failed", cause: reasonOf(Cause.squash(cause)) }))
      )
    }
  })

  try {
    disk.makeDirectory(folder)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return yield* failWatch(error.message)
  }
  const changes = yield* Queue.sliding<void>(1)
  const run = Effect.runForkWith(yield* Effect.context<never>())
  yield* watchFolder(
    folder,
    () => void Queue.offerUnsafe(changes, undefined),
    (reason) => void run(failWatch(reason))
  )
  yield* importAll
  yield* supervise(FIBER, Effect.forever(Effect.andThen(Queue.take(changes), importAll)))
})
