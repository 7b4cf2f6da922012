/** Reads AWS's config files and the variables that override them, in the thread of `AwsThread.ts`. */

import { join } from "node:path"
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import type { Variables } from "@chronik-effect/platform/http/HttpProxy.ts"
import { externalDataInterceptor, getHomeDir, parseKnownFiles } from "@smithy/core/config"
import * as Result from "effect/Result"
import type { AwsProfile } from "./AwsThread.ts"

const FILES = { AWS_CONFIG_FILE: "~/.aws/config", AWS_SHARED_CREDENTIALS_FILE: "~/.aws/credentials" }

const expanded = (path: string): string => (path.startsWith("~/") ? join(getHomeDir(), path.slice(2)) : path)

interface FileText {
  /** Empty if the file cannot be read or decoded. */
  readonly text: string
  /** Why the file cannot be read. */
  readonly code?: string | undefined
  /** Why it cannot be decoded, as a clause that names it. */
  readonly invalid?: string
}

const read = (path: string): FileText => {
  try {
    return Result.match(decodeText(readWholeFile(path)), {
      onSuccess: (text): FileText => ({ text }),
      onFailure: (why) => ({ text: "", invalid: `${path} ${why}` })
    })
  } catch (error) {
    return { text: "", code: (error as NodeJS.ErrnoException).code }
  }
}

/**
 * The AWS CLI accepts uppercase names, colons, text after a header, and empty sections. The library skips them all, and
 * would continue with the host's role, or add a section's keys to the previous one.
 */
const normalized = (text: string): string =>
  text
    .replace(/^([ \t]*\w+)[ \t]*[:=]/gm, (_, name: string) => `${name.toLowerCase()}=`)
    .replace(/^[ \t]*\[(.*?)\].*/gm, (_, name: string) => `[${name.trim().replace(/\s+/, " ")}]\nexists=true`)

interface Sections {
  readonly sections: Record<string, Variables>
  /** Names the variable of a file that exists, but cannot be read. */
  readonly unreadable: string | undefined
  readonly invalid: FileText["invalid"]
}

/** Also gives the files to the library. */
export const readSections = async (variables: Variables): Promise<Sections> => {
  let unreadable: string | undefined
  let invalid: string | undefined
  for (const [name, standard] of Object.entries(FILES)) {
    const path = expanded(variables[name] ?? standard)
    const { text, code, invalid: why } = read(path)
    invalid ??= why
    // A service often has no access to its home directory.
    if (code && code !== "ENOENT" && name in variables) unreadable = `${name}: ${code}`
    externalDataInterceptor.interceptFile(path, normalized(text))
  }
  return { sections: await parseKnownFiles({}), unreadable, invalid }
}

export const profileOf = (variables: Variables, settings: Variables = {}, services: Variables = {}): AwsProfile => {
  const setting = (name: string): string | undefined =>
    variables[`AWS_${name.toUpperCase()}`]?.trim() ?? settings[`s3.${name}`] ?? settings[name]
  const isOn = (name: string): boolean => setting(name)?.toLowerCase() === "true"
  const [caFile, ignoresEndpoints] = [setting("ca_bundle"), isOn("ignore_configured_endpoint_urls")]
  const endpoint = services["s3.endpoint_url"] ?? settings.endpoint_url ?? settings["s3.endpoint_url"]
  const bundle = caFile ? read(expanded(caFile)) : undefined
  return {
    region: settings.region,
    endpoint: ignoresEndpoints ? undefined : endpoint,
    addressing: settings["s3.addressing_style"],
    ca: bundle?.text,
    invalidCa: bundle?.invalid,
    isFips: isOn("use_fips_endpoint"),
    isDualStack: isOn("use_dualstack_endpoint"),
    ignoresEndpoints,
    hasRoleForKeys: settings.credential_source === "Environment",
    unsupported: [...["max_attempts"].filter(setting), ...["use_accelerate_endpoint"].filter(isOn)]
  }
}
