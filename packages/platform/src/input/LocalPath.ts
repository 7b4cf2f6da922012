/**
 * Reads a path that names a place to store data. The file system would treat `s3://bucket/data` as a relative path,
 * and the data would silently stay on the local disk.
 */

import { existsSync } from "node:fs"
import { fileURLToPath } from "node:url"
import { reasonOf } from "../runtime/Thrown.ts"
import { usage } from "../terminal/CliFailure.ts"
import { warn } from "../terminal/Output.ts"

/**
 * Matches a scheme, which may be nested as in `s3:https://`. One letter is a Windows drive. One slash is enough, because
 * programs that join paths remove the second.
 */
export const URL_START: RegExp = /^\s*([a-z][a-z\d+.-]+)(?::[a-z][a-z\d+.-]*)*:[/\\]/i

/**
 * Returns a path as it is, and converts a `file:` URL. Throws for any other URL. `name` says where the text came from.
 * The error shows only the scheme, because a URL may contain credentials.
 */
export function localPath(text: string, name: string, fail: (message: string) => Error = usage): string {
  const scheme = URL_START.exec(text)?.[1]
  if (scheme === undefined) return text
  // Data may be stored under a relative path that looks like a URL, and must keep opening.
  if (existsSync(text)) {
    warn(
      `${name} looks like a URL (${scheme}://), but its data is on the local disk, below "./${scheme}:". ` +
        'To confirm that, put "./" before it.'
    )
    return `./${text}`
  }
  if (scheme.toLowerCase() !== "file") {
    throw fail(
      `${name} is a URL (${scheme}://), but only local directories are supported. Use a local directory or a mounted ` +
        "volume. To move files to or from a bucket or a server, use that service's own tool."
    )
  }
  try {
    if (/[?#]/.test(text)) throw new Error('write "?" as %3F and "#" as %23')
    return fileURLToPath(text.trim())
  } catch (error) {
    throw fail(`${name} is not a valid file URL: ${reasonOf(error)}. Use a path, or a URL such as file:///var/data.`)
  }
}

/** Like `localPath`, for an argument of a library function. */
export const localPathArgument = (text: string, name: string): string =>
  localPath(text, name, (message) => new TypeError(message))
