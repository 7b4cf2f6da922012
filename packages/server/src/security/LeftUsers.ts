/**
 * Takes in the users that the machine's own administrator has left in the data directory (`core/security/LeftUser`): before anybody is
 * served, and whenever another one comes.
 */

import { LEFT_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { decodeLeftUser } from "@chronik-effect/core/security/LeftUser.ts"
import { Effect, Queue } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { Disk, DiskError, readWhole } from "../io/Disk.ts"
import { watchFolder } from "../io/FolderWatch.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"

export const takeLeftUsers = Effect.fnUntraced(function* (directory: string) {
  const disk = yield* Disk
  const store = yield* MetadataStore
  const folder = disk.join(directory, LEFT_USERS)

  const take = Effect.fnUntraced(function* (name: string) {
    const path = disk.join(folder, name)
    const found = decodeLeftUser(new TextDecoder().decode(readWhole(disk, path)))
    if (found === undefined) {
      return yield* Effect.logWarning(
        `${path} holds no user: leave one there with "chronik-effect user add --data-dir".`
      )
    }
    const changes = found.credentials.map(({ mechanism, ...credential }) => ({ mechanism, credential }))
    yield* store.propose({ _tag: "AlterScramCredentials", user: found.user, changes })
    // After the log has it: a crash in between takes it in once more.
    disk.remove(path)
    yield* Effect.logInfo(`The user ${found.user}, left in ${folder}, can log in.`)
  })

  const takeAll = Effect.suspend(() =>
    Effect.forEach(
      disk.list(folder).filter((name) => name.endsWith(".json")),
      (name) =>
        take(name).pipe(
          Effect.catchCause((cause) =>
            Effect.logWarning(`A user left as ${name} in ${folder} could not be taken in.`, cause)
          )
        ),
      { discard: true }
    )
  )

  try {
    disk.makeDirectory(folder)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return yield* Effect.logWarning(`Nobody can leave users in the data directory: ${error.message}`)
  }
  const changes = yield* Queue.sliding<void>(1)
  const run = Effect.runForkWith(yield* Effect.context<never>())
  yield* watchFolder(
    folder,
    () => void Queue.offerUnsafe(changes, undefined),
    (reason) => void run(Effect.logWarning(`Users left in ${folder} are taken in at the next start only: ${reason}`))
  )
  yield* takeAll
  yield* supervise(
    { name: "new users", part: "clients", waits: { queue: "a user left in the data directory" }, restart: "always" },
    Effect.forever(Effect.andThen(Queue.take(changes), takeAll))
  )
})
