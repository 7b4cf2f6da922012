import { expect, it } from "vitest"
import { SETTINGS } from "../../src/settings/Setting.ts"
import { resolveSettings } from "../../src/settings/Sources.ts"

const resolve = (env: Record<string, string>) => resolveSettings({ flags: new Map(), env, readFile: () => "" })

it.each(["CHRONIK_HOLD_UPGRADES", "CHRONIK_UPGRADE_HOLD"])("holds an upgrade for the misspelled %s", (name) => {
  const { values, warnings } = resolve({ [name]: "true" })
  expect([values.holdsUpgrade, warnings]).toEqual([true, [expect.stringContaining("upgrades are held")]])
  expect(resolve({ [name]: "true", CHRONIK_HOLD_UPGRADE: "false" }).values.holdsUpgrade).toBe(false)
})

it.each([undefined, true, false])("reads a hold of %s back from what `config print` shows", (holdsUpgrade) => {
  const shown = SETTINGS.find(({ name }) => name === "hold-upgrade")!.show({ ...resolve({}).values, holdsUpgrade })
  const readFile = () => `hold-upgrade = "${shown}"`
  const { values } = resolveSettings({ flags: new Map(), env: { CHRONIK_CONFIG: "node.toml" }, readFile })
  expect(values.holdsUpgrade).toBe(holdsUpgrade)
})
