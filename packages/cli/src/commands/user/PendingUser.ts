/**
 * `user add --data-dir`: writes a user's credentials into a data directory, where the broker picks them up. This needs
 * no authentication, because write access to the directory already gives full control over the broker.
 */
import { existsSync, mkdirSync, rmSync, statSync, watch, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { PENDING_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { encodePendingUser, pendingUserFile, warningFile } from "@chronik-effect/core/security/PendingUser.ts"
import { newSalt, SCRAM_MECHANISMS, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { renameFile } from "@chronik-effect/platform/files/BusyFiles.ts"
import { readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"

/** How long to wait for the broker to pick up the file. A running broker does so immediately. */
const PICKUP_MS = 1_000

export async function writePendingUser(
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
  const folder = join(directory, PENDING_USERS)
  const path = join(folder, pendingUserFile(user))
  try {
    const pickedUp = asOwnerOf(directory, (inside) => {
      const file = join(inside, PENDING_USERS, pendingUserFile(user))
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
      rmSync(join(inside, PENDING_USERS, warningFile(user)), { force: true })
      writeFileSync(`${file}.tmp`, encodePendingUser({ user, credentials }), { mode: 0o600 })
      const watching = untilPickedUp(dirname(file), path)
      renameFile(`${file}.tmp`, file)
      return watching
    })
    if (!(await pickedUp))
      return `User ${user} can authenticate once the broker that uses ${directory} runs with a SASL listener.`
    const rejection = asOwnerOf(directory, (inside) => {
      const file = join(inside, PENDING_USERS, warningFile(user))
      return existsSync(file) ? printable(readText(file, "response of the broker")) : undefined
    })
    if (rejection === undefined) return `User ${user} can now authenticate.`
    throw new CliFailure(rejection)
  } catch (error) {
    if (error instanceof CliFailure) throw error
    throw new CliFailure(`Cannot write the user to ${folder}: ${error instanceof Error ? error.message : error}.`)
  }
}

/**
 * Runs `write` as the directory's owner if the process is root. The broker can then read and remove the files, and a
 * symbolic link in the directory cannot redirect the write to a place that only root may change. `write` runs with the
 * directory as its working directory, because the owner may not have access to the parent directories.
 */
function asOwnerOf<A>(directory: string, write: (inside: string) => A): A {
  if (process.geteuid?.() !== 0 || !existsSync(directory)) return write(directory)
  const [cwd, groups, egid] = [process.cwd(), process.getgroups!(), process.getegid!()]
  process.chdir(directory)
  const { uid, gid } = statSync(".")
  if (uid === 0) {
    process.chdir(cwd)
    return write(directory)
  }
  try {
    process.setgroups!([gid])
    process.setegid!(gid)
    process.seteuid!(uid)
    return write(".")
  } finally {
    process.seteuid!(0)
    process.setegid!(egid)
    process.setgroups!(groups)
    process.chdir(cwd)
  }
}

const untilPickedUp = (folder: string, path: string): Promise<boolean> =>
  new Promise((resolve) => {
    let written = false
    const done = (pickedUp: boolean) => {
      watcher.close()
      clearTimeout(timer)
      resolve(pickedUp)
    }
    const watcher = watch(folder, () => {
      if (existsSync(path)) written = true
      else if (written) done(true)
    })
    const timer = setTimeout(() => done(written && !existsSync(path)), PICKUP_MS)
  })
