import { expect, it } from "vitest"
import { settledWith } from "./Resolve.ts"

it.each(["DATA_DIR", "ARCHIVE", "CONFIG", "PEER", "LISTENER", "TLS_CLIENT_CA"])(
  "rejects an empty CHRONIK_%s",
  (name) => {
    expect(() => settledWith({ [`CHRONIK_${name}`]: "" }, {}, {})).toThrow(`The variable CHRONIK_${name} is empty.`)
  }
)

it.each(["data-dir", "host", "archive", "config"])("rejects an empty --%s", (name) => {
  expect(() => settledWith({}, {}, { [name]: "" })).toThrow(name === "config" ? "Cannot read" : `--${name} is`)
})

it.each([
  ["CHRONIK_DATADIR", "CHRONIK_DATA_DIR"],
  ["CHRONIK_DATA", "CHRONIK_DATA_DIR"],
  ["CHRONIK_DATA_PATH", "CHRONIK_DATA_DIR"],
  ["CHRONIK_CONFIG_FILE", "CHRONIK_CONFIG"],
  ["CHRONIK_PEERS", "CHRONIK_PEER"]
])("rejects %s for %s", (name, meant) => {
  expect(() => settledWith({ [name]: "a" }, {}, {})).toThrow(`Did you mean ${meant}?`)
})

it("accepts such a variable if the setting is not lost", () => {
  const env = { CHRONIK_DATA_DIR: "", CHRONIK_DATADIR: "/b" }
  expect(settledWith(env, {}, { "data-dir": "/a" }).values.dataDir).toBe("/a")
  expect(settledWith(env, { "a.toml": 'data-dir = "/a"' }, { config: "a.toml" }).values.dataDir).toBe("/a")
  expect(settledWith(env, {}, { ephemeral: "true" }).values.durability).toBe("ephemeral")
})

it("rejects a misspelled time of a restore", () => {
  const env = { CHRONIK_RESTORE_FROM: "/archive", CHRONIK_RESTORE_TIME: "2026-01-31T14:05:00Z" }
  expect(() => settledWith(env, {}, {})).toThrow("Did you mean CHRONIK_RESTORE_AT?")
})
