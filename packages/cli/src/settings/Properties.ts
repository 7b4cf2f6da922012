/** Distinguishes Java's properties format from TOML and YAML. */
import { parseProperties } from "@chronik-effect/core/config/Properties.ts"

export { type Property, parseProperties } from "@chronik-effect/core/config/Properties.ts"

/** A name with a colon and no value, above an indented line. Properties would lose the indented names' prefix. */
const YAML_SECTION = /^([ \t]*)[\w.-]+:[ \t]*(#.*)?\r?\n([ \t]*(#.*)?\r?\n)*\1[ \t]+[^\s#]/m

/**
 * Returns the format of a node's configuration file. Its extension decides. Without a known one, a file has properties
 * if it has no TOML tables, and has a top-level key that only Kafka uses.
 */
export function formatOf(
  path: string,
  text: string,
  isKafkaKey: (name: string) => boolean
): "toml" | "properties" | "yaml" {
  const extension = /\.(toml|properties|ya?ml)$/i.exec(path)?.[1]?.toLowerCase()
  if (extension === "toml") return extension
  if (extension?.startsWith("y") || YAML_SECTION.test(text)) return "yaml"
  const names = parseProperties(text).map(({ name }) => name)
  const hasProperties = names.some(isKafkaKey) && names.every((name) => /^[\w.-]+$/.test(name))
  return extension === "properties" || hasProperties ? "properties" : "toml"
}

/**
 * Returns the name for use in messages. A name that does not look like a config is hidden, because it is probably part
 * of a private key or password with an unescaped line break.
 */
export const nameToShow = (name: string): string =>
  /^[\w-]+(\.[\w-]+)+$|^[a-z]{1,12}$/.test(name) ? name : "(a line that is not a property)"
