/** Reads the small files that flags name. */

import { readWholeFile, readWholeStream } from "../files/WholeFile.ts"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"
import { usage } from "../terminal/CliFailure.ts"
import { warn } from "../terminal/Output.ts"
import { fileText } from "./FileText.ts"

export const readText = (path: string, what: string): string => fileText(readBytes(path, what), path)

function rejectUnreadable(error: unknown, what: string): never {
  throw codeOf(error) === undefined ? error : usage(`Cannot read the ${what}: ${reasonOf(error)}.`)
}

export function readBytes(path: string, what: string): Buffer {
  try {
    return readWholeFile(path)
  } catch (error) {
    // Node's other errors name the path.
    return rejectUnreadable(error, codeOf(error) === "EFBIG" ? `${what} ${path}` : what)
  }
}

export const readStandardInput = (): Promise<Buffer> =>
  readWholeStream(process.stdin).catch((error: unknown) => rejectUnreadable(error, "standard input"))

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
