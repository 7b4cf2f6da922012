/** Reads the location of a backup: a directory or a bucket. */

import { existsSync } from "node:fs"
import { localPath, URL_START } from "@chronik-effect/platform/input/LocalPath.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import { isUrl, parseLocation } from "@chronik-effect/transfer/objects/Location.ts"

/** Like `localPath`, but returns the URL of a bucket as it is. It rejects a URL that names a local directory. */
export function backupPath(text: string): string {
  if (!URL_START.test(text)) {
    if (!isUrl(text)) return text
    warn(
      'The backup location is a local directory. To confirm that, put "./" before it. A bucket URL starts with s3://.'
    )
    return `./${text}`
  }
  if (existsSync(text)) {
    throw usage(
      'The local disk has a backup whose path looks like this URL. To use that backup, put "./" before the URL. ' +
        "To use the URL, run the command in another directory."
    )
  }
  const parsed = parseLocation(text)
  if (parsed._tag === "Success" && parsed.success._tag === "Bucket") return text.trim()
  if (parsed._tag === "Success" || /^\s*file:/i.test(text)) return localPath(text, "The backup directory")
  throw usage(`The backup location is not valid. ${parsed.failure}`)
}
