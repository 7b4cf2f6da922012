/** The order of a table's rows. */
import { useState } from "preact/hooks"

type Key = string | number | null | undefined

export interface Order<Row> {
  /** The sort key of each column that can be sorted. */
  readonly keys: Readonly<Record<string, (row: Row) => Key>>
  /** Undefined until the user chooses a column. */
  readonly by: { readonly column: string; readonly isDescending: boolean } | undefined
  readonly choose: (by: Order<Row>["by"]) => void
  readonly sorted: <A extends Row>(rows: ReadonlyArray<A>) => ReadonlyArray<A>
}

/** The `limit` of a list that the browser sorts. The largest row may be on any page. */
export const ALL_ROWS = Number.MAX_SAFE_INTEGER

const NAMES = new Intl.Collator("en", { numeric: true })

/** An unknown value comes last in both directions. */
function compare(a: Key, b: Key, isDescending: boolean): number {
  const [lacksA, lacksB] = [a === null || a === undefined, b === null || b === undefined]
  if (lacksA || lacksB) return Number(lacksA) - Number(lacksB)
  const difference = typeof a === "number" ? a - Number(b) : NAMES.compare(String(a), String(b))
  return isDescending ? -difference : difference
}

export function useOrder<Row>(keys: Order<Row>["keys"]): Order<Row> {
  const [by, choose] = useState<Order<Row>["by"]>(undefined)
  const keyOf = by && keys[by.column]
  return {
    keys,
    by,
    choose,
    sorted: (rows) => (keyOf ? rows.toSorted((a, b) => compare(keyOf(a), keyOf(b), by.isDescending)) : rows)
  }
}

/**
 * Returns the rows of a list whose figures come from a second, slower call. In the node's order, the page appears at once.
 * Any other order waits for `measured` to have all rows, because a sorted part would look like the answer.
 */
export function measuredRows<Row>(
  order: Order<Row>,
  page: ReadonlyArray<Row>,
  measured: { readonly rows: ReadonlyArray<Row>; readonly leftOut: number } | undefined,
  idOf: (row: Row) => string
): ReadonlyArray<Row> | undefined {
  if (order.by !== undefined)
    return measured?.leftOut === 0 ? order.sorted(measured.rows).slice(0, page.length) : undefined
  const figures = new Map(measured?.rows.map((row) => [idOf(row), row]))
  return page.map((row) => ({ ...figures.get(idOf(row)), ...row }))
}
