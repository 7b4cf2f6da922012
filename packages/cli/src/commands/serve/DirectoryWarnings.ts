/** Warnings about a directory that works now, but that a reboot or the next start may lose or fail to open. */

import { existsSync, realpathSync, statfsSync, statSync } from "node:fs"
import { dirname } from "node:path"
import { shellWord } from "@chronik-effect/platform/terminal/ShellWord.ts"

export interface DirectoryFacts {
  /** The path without symbolic links. */
  readonly path: string
  /** Linux's number for the type of the file system. */
  readonly fileSystem: number | undefined
  readonly owner: number
  /** The user that this process runs as. Undefined on Windows. */
  readonly user: number | undefined
}

const TMPFS = 0x01021994
const RAMFS = 0x858458f6
const OVERLAY = 0x794c7630
/** On macOS, these folders are links into /private. */
const TEMPORARY = /^(\/private)?(\/var)?\/tmp(\/|$)/

export const directoryFacts = (directory: string): DirectoryFacts => ({
  path: realpathSync(directory),
  fileSystem: process.platform === "linux" ? statfsSync(directory).type : undefined,
  owner: statSync(directory).uid,
  user: process.geteuid?.()
})

function volatility({ path, fileSystem }: DirectoryFacts): string | undefined {
  if (fileSystem === TMPFS || fileSystem === RAMFS) return "on a file system in memory, so a reboot erases it"
  if (fileSystem === OVERLAY) return "in the container's writable layer, so replacing the container erases it"
  return TEMPORARY.test(path) ? "in a temporary folder, which the operating system may clean up" : undefined
}

export function directoryWarnings(facts: DirectoryFacts): ReadonlyArray<string> {
  const { path, owner, user } = facts
  const risk = volatility(facts)
  const warnings: Array<string> = []
  if (risk !== undefined) {
    warnings.push(
      `The data directory ${path} is ${risk}. To keep the records, stop the node, move the directory to a ` +
        "persistent disk or volume, and set --data-dir."
    )
  }
  if (user === 0 && owner !== 0) {
    warnings.push(
      `This node runs as root, but ${path} belongs to user ${owner}, who cannot open the files that root creates. ` +
        `Before you start the node as that user again, run: chown -R ${owner} ${shellWord(path)}`
    )
  }
  return warnings
}

/** A directory whose disk is not mounted is still writable, so only its file system shows the mistake. */
export function archiveWarnings(archive: string, dataDir: string | undefined): ReadonlyArray<string> {
  let existing = archive
  while (!existsSync(existing)) {
    if (existing === dirname(existing)) return []
    existing = dirname(existing)
  }
  const risk =
    dataDir !== undefined && statSync(existing).dev === statSync(dataDir).dev
      ? "on the file system of the data directory, so one disk failure loses both"
      : volatility(directoryFacts(existing))
  return risk === undefined ? [] : [`The archive ${archive} is ${risk}. Mount another disk there, or use a bucket.`]
}
