/**
 * `user add --data-dir`: leaves a user for the broker to which the directory belongs. Whoever may write there may do everything with it
 * anyway; that is why nobody has to log in for it.
 */
import { chownSync, existsSync, mkdirSync, renameSync, statSync, watch, writeFileSync } from "node:fs"
import { join } from "node:path"
import { LEFT_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { encodeLeftUser, leftUserFile } from "@chronik-effect/core/security/LeftUser.ts"
import { newSalt, SCRAM_MECHANISMS, scramCredential } from "@chronik-effect/server/io/ScramKeys.ts"
import * as Effect from "effect/Effect"
import { CliFailure } from "../CliFailure.ts"

/** A broker that runs takes it at once. */
const TAKEN_MS = 1_000

export async function leaveUser(
  directory: string,
  user: string,
  password: string,
  iterations: number
): Promise<string> {
  const credentials = await Effect.runPromise(
    Effect.forEach([...SCRAM_MECHANISMS.values()], (mechanism) =>
      Effect.map(scramCredential(mechanism, password, newSalt(), iterations), (made) => ({ mechanism, ...made }))
    )
  )
  const folder = join(directory, LEFT_USERS)
  const path = join(folder, leftUserFile(user))
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(`${path}.tmp`, encodeLeftUser({ user, credentials }), { mode: 0o600 })
    giveToOwner(directory, [folder, `${path}.tmp`])
    const taken = untilTaken(folder, path)
    renameSync(`${path}.tmp`, path)
    return (await taken)
      ? `${user} can log in.`
      : `${user} can log in as soon as the broker of ${directory} runs with a listener that has logins.`
  } catch (error) {
    throw new CliFailure(`The user cannot be left in ${folder}: ${error instanceof Error ? error.message : error}.`)
  }
}

/** What root leaves, the broker has to be able to read and to remove. */
function giveToOwner(directory: string, paths: ReadonlyArray<string>): void {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = statSync(directory)
  for (const path of paths) chownSync(path, uid, gid)
}

const untilTaken = (folder: string, path: string): Promise<boolean> =>
  new Promise((resolve) => {
    let left = false
    const done = (taken: boolean) => {
      watcher.close()
      clearTimeout(timer)
      resolve(taken)
    }
    const watcher = watch(folder, () => {
      if (existsSync(path)) left = true
      else if (left) done(true)
    })
    const timer = setTimeout(() => done(left && !existsSync(path)), TAKEN_MS)
  })
