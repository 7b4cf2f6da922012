/** Mutations of the catalog's pages: sealing, opening and reading. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const archive = (name: string): string => `server/src/archive/${name}.ts`
const core = (name: string): string => `core/src/archive/${name}.ts`
const inScene = mutationsByScene("tier")
const afterFailover = inScene("a leader reads the pages of an archiver that died while it sealed")
const withTransactions = inScene("an idle node seals transactions that it has offloaded at once")
const whenSparse = inScene("an idle node frees the sparse packs below its pages")

export const PAGE_MUTATIONS: ReadonlyArray<Mutation> = [
  afterFailover("the page in which a log starts stays sealed", core("PagePlan"), "...extents.slice(0, 1), ", ""),
  afterFailover(
    "a page's summary lacks the packs below it",
    core("Pages"),
    "extents.flatMap((one) => rangesUsedBy(timeline, one))",
    "rangesUsedBy(timeline, extents[0]!)"
  ),
  withTransactions("a page's summary lacks its aborts", core("Pages"), "aborted.length > 0 &&", "false &&"),
  withTransactions("a page's summary lacks its open transactions", core("Pages"), "...(open && { open }),", ""),
  withTransactions(
    "a span lacks the aborts in the rest of its page",
    archive("tier/PageCache"),
    "baseOffset, aborted }",
    "baseOffset }"
  ),
  whenSparse(
    "an idle node opens no page for a sparse pack",
    archive("rounds/Pager"),
    " || this.#journal.draft.relocations.size > 0",
    ""
  )
]
