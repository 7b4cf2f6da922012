/** How the commands, the files of `apply` and the console read and write the parts of an ACL. */
import { type Acl, PatternType, WILDCARD } from "./Acl.ts"
import { USER } from "./Principal.ts"

export interface Pattern {
  readonly resourceName: string
  readonly patternType: typeof PatternType.LITERAL | typeof PatternType.PREFIXED
}

/** `orders-*` is a prefix. `*` alone is Kafka's wildcard, which is a literal. */
export const patternOf = (text: string): Pattern =>
  text.length > 1 && text.endsWith(WILDCARD)
    ? { resourceName: text.slice(0, -1), patternType: PatternType.PREFIXED }
    : { resourceName: text, patternType: PatternType.LITERAL }

/** Other tools can create a literal that ends in `*`, which must not pass for a prefix. */
export const looksLikePrefix = ({ resourceName, patternType }: Pick<Acl, keyof Pattern>): boolean =>
  patternType !== PatternType.PREFIXED && patternOf(resourceName).patternType === PatternType.PREFIXED

export function patternText(pattern: Pick<Acl, keyof Pattern>): string {
  if (looksLikePrefix(pattern)) return `"${pattern.resourceName}" (a literal name, not a prefix)`
  return pattern.patternType === PatternType.PREFIXED ? pattern.resourceName + WILDCARD : pattern.resourceName
}

/** Expands `alice` to `User:alice`. */
export const fullPrincipal = (text: string): string => (text.includes(":") ? text : `${USER}:${text}`)
