/** Reads the small files that flags name. */

import { readFileSync } from "node:fs"
import { usage } from "../terminal/CliFailure.ts"
import { warn } from "../terminal/Output.ts"
import { fileText } from "./FileText.ts"

export const readText = (path: string, what: string): string => fileText(readBytes(path, what), path)

export function readBytes(path: string, what: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error
    throw usage(`Cannot read the ${what}: ${error.message}.`)
  }
}

/** Reads a password file, ignoring the trailing newline that editors add. */
export const readPasswordFile = (path: string): string => {
  const password = readText(path, "password file").replace(/\r?\n$/, "")
  if (password === "") throw usage(`The password file ${path} is empty.`)
  // The rest is kept, because a user may already have exactly this password.
  if (/^\s|\s$|[\r\n]/.test(password)) {
    warn(`The password in ${path} includes a line break, or starts or ends with a space. Remove it if it is a mistake.`)
  }
  return password
}
