/** The compatibility rules for arrays and tuples. */
import { collect, type Mode, PROVEN, type Prover, type Reasons, reason, sizeRules, under } from "./Prover.ts"
import { NOTHING, type Schema } from "./Schema.ts"
import type { Shape } from "./Shape.ts"

export function arrayRules(prover: Prover, reader: Schema, writer: Shape, mode: Mode): Reasons {
  const unique = writer.values || writer.maxItems < 2 || writer.parts.some((part) => part.uniqueItems)
  const duplicates = "The reader needs unique items, but the writer allows duplicates. Remove the reader's uniqueItems."
  return [
    ...sizeRules(reader, writer, "Items"),
    ...(reader.uniqueItems && !unique ? reason("UNIQUE_ITEMS_ADDED", duplicates) : PROVEN),
    ...prover.inside(() => [...itemRules(prover, reader, writer, mode), ...containsRules(prover, reader, writer)])
  ]
}

function itemRules(prover: Prover, reader: Schema, writer: Shape, mode: Mode): Reasons {
  const prefix = writer.parts.reduce((most, part) => Math.max(most, part.prefixItems.length), reader.prefixItems.length)
  // The position after both tuples stands for all later items.
  const positions = Math.min(reader.items ? prefix + 1 : reader.prefixItems.length, writer.maxItems)
  return collect(new Array(positions).keys(), (index) => {
    const wanted = reader.prefixItems[index] ?? reader.items!
    const given = prover.shapes.item(writer, index)
    const reasons = prover.accepts(wanted, given, mode)
    if (reasons.length === 0) return PROVEN
    const step = index < prefix ? `[${index}]` : "[]"
    if (wanted === NOTHING) {
      const message = "The writer allows an item at this position, but the reader's tuple is closed."
      return reason(
        "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
        `${message} Keep the item, or allow additional items.`,
        step
      )
    }
    if (index < reader.prefixItems.length && given === prover.shapes.anything) {
      const message = "The reader restricts this item, but the writer allows any value at its position."
      const advice = "Close a tuple from its first version, with additionalItems: false (items: false in 2020-12)."
      return reason("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", `${message} ${advice}`, step)
    }
    return under(step, reasons, prover.spend)
  })
}

function containsRules(prover: Prover, reader: Schema, writer: Shape): Reasons {
  const { contains, minContains, maxContains } = reader
  if (contains === undefined) return PROVEN
  const implies = (a: Schema, b: Schema): boolean => prover.accepts(b, prover.shapes.of([a]), "exact").length === 0
  const enough =
    minContains === 0 ||
    writer.parts.some((part) => part.contains && part.minContains >= minContains && implies(part.contains, contains))
  const fewEnough =
    writer.maxItems <= maxContains ||
    writer.parts.some((part) => part.contains && part.maxContains <= maxContains && implies(contains, part.contains))
  if (enough && fewEnough) return PROVEN
  const message = "The writer's arrays may have too few or too many items that match the reader's contains."
  return reason(
    "CONTAINS_NARROWED",
    `${message} Keep the writer's contains, minContains and maxContains, or remove them.`
  )
}
