/** Finds and reads the files that the arguments of `apply` name. */

import { existsSync, readdirSync, realpathSync, statSync } from "node:fs"
import { join } from "node:path"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { fileText } from "@chronik-effect/platform/input/FileText.ts"
import { readBytes } from "@chronik-effect/platform/input/InputFiles.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { SECTIONS } from "./State.ts"

export const STDIN = "-"
/** The name of standard input in messages. As a path, it is in the working directory. */
export const STDIN_PATH = "<stdin>"

const MIB_MAX = 16
export const INPUT_BYTES_MAX = MIB_MAX * 2 ** 20

const YAML_NAME = /\.(ya?ml|json)$/i
/** A copy, a template or an encrypted form of such a file, whose content may tell nothing. */
const DERIVED_NAME = /\.(ya?ml|json)[^a-z]/i
/** Matches a section's key at the start of a line or in a flow mapping, also after a quote or a byte-order mark. */
const SECTION_KEY = new RegExp(`(?:^|[{,])[^\\w\\n#{,]*(?:${SECTIONS.join("|")})["']?\\s*:`, "im")

export interface InputFile {
  readonly path: string
  readonly text: string
}

export interface Inputs {
  /** The arguments, for messages. */
  readonly name: string
  readonly files: ReadonlyArray<InputFile>
  /** The other files of the directories that might hold entries too. */
  readonly skipped: ReadonlyArray<string>
  /** The subdirectories without any entry. That is how Git leaves a submodule that was not checked out. */
  readonly empty: ReadonlyArray<string>
}

interface Listing {
  readonly paths: Array<string>
  readonly skipped: Array<string>
  readonly empty: Set<string>
  /** A file is read once, however many arguments and links lead to it. That also ends a cycle of links. */
  readonly seen: Set<string>
}

/** Returns the path without links, or the path itself if it leads to no file, as that of a pipe does. */
export function identityOf(path: string): string {
  try {
    return realpathSync(path)
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error
    return path
  }
}

function isFirstVisit(path: string, { seen }: Listing): boolean {
  const size = seen.size
  return seen.add(path === STDIN ? path : identityOf(path)).size > size
}

const isDirectory = (path: string): boolean => existsSync(path) && statSync(path).isDirectory()

function namesIn(directory: string): ReadonlyArray<string> {
  try {
    return readdirSync(directory).sort()
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error
    throw usage(`Cannot read the directory to apply: ${error.message}.`)
  }
}

/** Every entry is in a section, so only a file that names one, or that cannot be read, may have entries. */
function mayNameSection(path: string): boolean {
  try {
    const stats = statSync(path)
    if (!stats.isFile() || stats.size > INPUT_BYTES_MAX) return true
    // Without its zeros, UTF-16 reads as ASCII.
    return SECTION_KEY.test(readWholeFile(path).toString("latin1").replaceAll("\0", ""))
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error
    return true
  }
}

function mayHoldEntries(path: string, name: string): boolean {
  if (name.startsWith(".")) return YAML_NAME.test(name) && mayNameSection(path)
  return !/\.md$/i.test(name) && (DERIVED_NAME.test(name) || mayNameSection(path))
}

/** Kubernetes keeps the files of a ConfigMap in hidden directories, and gives each a visible link. */
function listDirectory(directory: string, listing: Listing): void {
  const names = namesIn(directory)
  if (names.length === 0) listing.empty.add(directory)
  for (const name of names) {
    const path = join(directory, name)
    const isHidden = name.startsWith(".")
    if (isDirectory(path)) {
      if (!isHidden && isFirstVisit(path, listing)) listDirectory(path, listing)
    } else if (!isHidden && YAML_NAME.test(name)) {
      if (isFirstVisit(path, listing)) listing.paths.push(path)
    } else if (mayHoldEntries(path, name)) listing.skipped.push(path)
  }
}

function listArgument(path: string, listing: Listing): void {
  if (!isFirstVisit(path, listing)) return
  if (path === STDIN || !isDirectory(path)) return void listing.paths.push(path)
  // The directory's files may already be among those of an earlier argument.
  const own: Listing = { ...listing, paths: [], seen: new Set([identityOf(path)]) }
  listDirectory(path, own)
  if (own.paths.length === 0)
    throw usage(`The directory ${path} has no file to apply. Its name must end in .yaml, .yml or .json.`)
  listing.paths.push(...own.paths.filter((one) => isFirstVisit(one, listing)))
}

export function readInputs(paths: ReadonlyArray<string>, stdin: Uint8Array | undefined): Inputs {
  const listing: Listing = { paths: [], skipped: [], empty: new Set(), seen: new Set() }
  for (const path of paths) listArgument(path, listing)
  const shown = (path: string): string => (path === STDIN ? STDIN_PATH : path)
  let total = 0
  const files = listing.paths.map((path): InputFile => {
    const bytes = path === STDIN ? stdin : readBytes(path, "file to apply")
    if (bytes === undefined)
      throw usage('A broker cannot apply standard input. Name a file or a directory, or use "chronik-effect apply -".')
    total += bytes.length
    if (total > INPUT_BYTES_MAX)
      throw usage(`With ${shown(path)}, the input is larger than ${MIB_MAX} MiB. Apply it in several parts.`)
    return { path: shown(path), text: fileText(bytes, shown(path)) }
  })
  const skipped = listing.skipped.filter((path) => isFirstVisit(path, listing))
  return { name: paths.map(shown).join(", "), files, skipped, empty: [...listing.empty] }
}
