/** The admin tokens that `serve` and an embedded broker generate, and the files that hold them. */

import { randomBytes } from "node:crypto"
import { existsSync, mkdirSync, statSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import {
  CHALLENGE_HEADER,
  isPrivateFolder,
  keyFileIn,
  keyFolders,
  proofOf
} from "@chronik-effect/admin/transport/LocalKey.ts"
import { removeFile, renameFile } from "@chronik-effect/platform/files/BusyFiles.ts"
import { readText } from "@chronik-effect/platform/input/InputFiles.ts"
import type { GeneratedKeys } from "@chronik-effect/server/config/NodeSettings.ts"

const KEY_FILE = "admin.key"

export interface KeyFiles extends GeneratedKeys {
  /** Returns a file that holds a valid token, for the start report. */
  readonly file: () => string | undefined
  /** Removes the files of the process token. */
  readonly remove: () => void
}

const newKey = (): string => randomBytes(32).toString("base64url")

/** Reads a token file. Returns undefined if the file is missing, unreadable or damaged. The token is then replaced. */
const readKeyFile = (path: string): string | undefined => {
  try {
    return /^[\x21-\x7e]{16,}$/.exec(readText(path, "admin key file").trim())?.[0]
  } catch {
    return undefined
  }
}

/** Writes a private file atomically, without following links. Returns the error message if it fails. */
const writePrivate = (path: string, key: string, flush: boolean): string | undefined => {
  const temporary = `${path}.tmp`
  try {
    removeFile(temporary)
    writeFileSync(temporary, `${key}\n`, { flag: "wx", mode: 0o600, flush })
    renameFile(temporary, path)
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}

const prepareFolder = (folder: string): string | undefined => {
  try {
    if (!existsSync(folder)) mkdirSync(folder, { mode: 0o700 })
    return isPrivateFolder(folder) ? undefined : `other users have access to ${folder}`
  } catch (error) {
    return (error as Error).message
  }
}

/**
 * Generates the process token, and reads or generates the stored token. `dataDir` is undefined for an ephemeral node.
 */
export function generateKeys(dataDir: string | undefined, warn: (message: string) => void): KeyFiles {
  const processKey = newKey()
  const storedFile = dataDir === undefined ? undefined : join(dataDir, KEY_FILE)
  const found = storedFile === undefined ? undefined : readKeyFile(storedFile)
  const storedKey = found ?? newKey()
  const published: Array<string> = []
  let isStored = false
  return {
    accepted: [processKey, storedKey].map((key) => new TextEncoder().encode(key)),
    prove: ({ [CHALLENGE_HEADER]: challenge }) =>
      typeof challenge === "string" ? proofOf(processKey, challenge) : undefined,
    onBound: (bound, port) => {
      // On other systems, another user could bind the same port on loopback, and relay this node's proof.
      const address = process.platform === "linux" && (bound === "0.0.0.0" || bound === "::") ? "127.0.0.1" : bound
      const failures = keyFolders().map((folder) => {
        const file = keyFileIn(folder, address, port)
        const failure = prepareFolder(folder) ?? writePrivate(file, processKey, false)
        if (failure === undefined) published.push(file)
        return failure
      })
      if (published.length > 0) return
      warn(
        `Commands will not find the admin key automatically (${failures.join("; ")}). Pass --admin-key-file ` +
          "to them."
      )
    },
    onServing: () => {
      if (storedFile === undefined) return
      // Rewrite the file if other users can access it. A copy or a volume mount may have widened its permissions.
      const isIntact = found !== undefined && (statSync(storedFile).mode & 0o077) === 0
      const failure = isIntact ? undefined : writePrivate(storedFile, storedKey, true)
      isStored = failure === undefined
      if (!isStored) warn(`Cannot write the admin key to ${storedFile} (${failure}). The next start tries again.`)
    },
    file: () => (isStored ? storedFile : published[0]),
    remove: () => {
      // Remove only files that still hold this token. Another node may have bound the address since this node closed
      // it.
      for (const file of published) if (readKeyFile(file) === processKey) removeFile(file)
    }
  }
}
