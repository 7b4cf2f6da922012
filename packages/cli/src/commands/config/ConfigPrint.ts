/**
 * `config print`: shows the settings that a node would start with, and the source of each. It contacts no broker and
 * starts nothing.
 */

import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { isSecret } from "@chronik-effect/server/config/BrokerSettings.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { renderTable } from "../../render/table.ts"
import { SETTINGS } from "../../settings/Setting.ts"
import { resolveSettings } from "../../settings/Sources.ts"

interface Line {
  readonly name: string
  readonly value: string
  readonly from: string
}

export async function configPrint(parsed: Parsed): Promise<number> {
  const { values, warnings, origins } = resolveSettings({
    flags: parsed.flags,
    env: process.env,
    readFile: readWholeFile
  })
  for (const warning of warnings) warn(warning)
  const from = (name: string) =>
    origins.get(name) ?? (name === "default-partitions" ? origins.get("num.partitions") : undefined) ?? "default"
  const lines: Array<Line> = SETTINGS.map(({ name, show }) => ({ name, value: show(values), from: from(name) }))
  for (const [name, definition] of BROKER_CONFIGS) {
    const set = values.broker.get(name)
    if (set === undefined && !isSet(parsed, "all")) continue
    // A value without an origin was set through `--default-partitions`.
    const origin = origins.get(name) ?? (set === undefined ? "default" : from("default-partitions"))
    const value = set !== undefined && definition.type === "password" ? "(hidden)" : set
    lines.push({ name, value: value ?? definition.default ?? "", from: origin })
  }
  for (const [name, value] of values.broker) {
    if (!BROKER_CONFIGS.has(name)) lines.push({ name, value: isSecret(name) ? "(hidden)" : value, from: from(name) })
  }
  if (isSet(parsed, "json")) print(JSON.stringify(lines))
  else {
    const rows = lines.map(({ name, value, from: origin }) => [name, value, origin])
    print(renderTable([{ title: "SETTING" }, { title: "VALUE" }, { title: "FROM" }], rows))
  }
  return 0
}
