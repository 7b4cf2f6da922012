/** Rejects a broker config whose value is probably meant in another unit. */

import { hasPlaceholder } from "@chronik-effect/core/config/ConfigProviders.ts"
import { splitQuantity, timeUnitOf } from "@chronik-effect/core/config/Quantity.ts"
import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
import type { Resolution } from "./Resolution.ts"

/** Returns the same amount with a unit that leaves no doubt. */
function withClearUnit(name: string, text: string): string {
  const { digits } = splitQuantity(text)
  if (digits !== "") return `${digits}min`
  return timeUnitOf(name) === undefined ? `${text}B` : `${text}ms`
}

/**
 * Checks the values that take effect. Kafka's properties and placeholders have no units, so a plain number there is the
 * only form that also works in Kafka, and stops the start only if it lowers the retention of stored data.
 */
export function checkUnits({ draft, written, problems, warnings }: Resolution): void {
  for (const [name, { text, where, isProperty }] of written) {
    const value = (hasPlaceholder(text) ? (draft.broker.get(name) ?? "") : text).trim()
    for (const { message } of unitFindings(name, value)) {
      if ((isProperty || hasPlaceholder(text)) && /^\d+$/.test(value)) {
        warnings.push(message)
        draft.doubtfulConfigs = [...(draft.doubtfulConfigs ?? []), name]
      } else problems.push(`${where}: ${message} To confirm the value, write ${name}=${withClearUnit(name, value)}.`)
    }
  }
}
