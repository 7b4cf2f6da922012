/**
 * Imports the user files that an administrator of the host has put into the data directory (`core/security/PendingUser`).
 * It runs before the node serves any client, and again whenever a file appears.
 */

import { PENDING_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { decodePendingUser } from "@chronik-effect/core/security/PendingUser.ts"
import { Effect, Queue } from "effect"
import { logAssertion } from "../actor/Assertions.ts"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { Disk, DiskError, readWhole } from "../io/disk/Disk.ts"
import { watchFolder } from "../io/disk/FolderWatch.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"

export const importUsers = Effect.fnUntraced(function* (directory: string) {
  const disk = yield* Disk
  const store = yield* MetadataStore
  const folder = disk.join(directory, PENDING_USERS)

  const importFile = Effect.fnUntraced(function* (name: string) {
    const path = disk.join(folder, name)
    const found = decodePendingUser(new TextDecoder().decode(readWhole(disk, path)))
    if (found === undefined) {
      return yield* Effect.logWarning(
        `${path} is not a valid user file. Create one with "chronik-effect user add --data-dir".`
      )
    }
    const changes = found.credentials.map(({ mechanism, ...credential }) => ({ mechanism, credential }))
    yield* store.propose({ _tag: "AlterScramCredentials", user: found.user, changes })
    // Delete the file only after the change is in the log. After a crash in between, the user is imported again.
    disk.remove(path)
    yield* Effect.logInfo(`Imported the user ${found.user} from ${folder}.`)
  })

  const importAll = Effect.suspend(() =>
    Effect.forEach(
      disk.list(folder).filter((name) => name.endsWith(".json")),
      (name) =>
        importFile(name).pipe(
          Effect.catchCause((cause) =>
            Effect.andThen(
              logAssertion(cause),
              Effect.logWarning(`Cannot import the user file ${name} from ${folder}.`, cause)
            )
          )
        ),
      { discard: true }
    )
  )

  try {
    disk.makeDirectory(folder)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return yield* Effect.logWarning(`Cannot create the folder for user files in the data directory: ${error.message}`)
  }
  const changes = yield* Queue.sliding<void>(1)
  const run = Effect.runForkWith(yield* Effect.context<never>())
  yield* watchFolder(
    folder,
    () => void Queue.offerUnsafe(changes, undefined),
    (reason) =>
      void run(
        Effect.logWarning(`Cannot watch ${folder}, so its user files are imported only at the next startup: ${reason}`)
      )
  )
  yield* importAll
  yield* supervise(
    {
      name: "user import",
      part: "clients",
      waits: { queue: "a user file in the data directory" },
      restart: withBackoff
    },
    Effect.forever(Effect.andThen(Queue.take(changes), importAll))
  )
})
