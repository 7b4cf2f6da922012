/** `resolveSettings` with variables, flags and files that exist only in memory. Tests only. */
import { type ResolvedSettings, resolveSettings } from "../../src/settings/Sources.ts"

type Texts = Readonly<Record<string, string>>

export const settledWith = (env: Texts, files: Texts = {}, flags: Texts = { "kafka-env": "true" }): ResolvedSettings =>
  resolveSettings({
    flags: new Map(Object.entries(flags).map(([name, value]) => [name, [value]])),
    env,
    readFile: (path) => {
      if (Object.hasOwn(files, path)) return files[path]!
      throw Object.assign(new Error(path), { code: "ENOENT" })
    }
  })

export const PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
