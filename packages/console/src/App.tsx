/** The console's layout: the navigation, the id of the connected node, and the current page. */

import { useMemo, useState } from "preact/hooks"
import { useAllowed } from "./api/Allowed.ts"
import { forgetCredentials, hasCredentials, type Success } from "./api/Calls.ts"
import { useOldData } from "./api/Freshness.ts"
import { useCall } from "./api/Hooks.ts"
import { focusSearch, moveRow, useKeys } from "./Keys.ts"
import { goTo, hrefOf, type Route, useRoute } from "./model/Route.ts"
import { AclsPage } from "./pages/Acls.tsx"
import { ClusterPage } from "./pages/Cluster.tsx"
import { ConfigsPage } from "./pages/Configs.tsx"
import { FibersPage } from "./pages/Fibers.tsx"
import { GroupPage } from "./pages/Group.tsx"
import { GroupsPage } from "./pages/Groups.tsx"
import { RequestsPage } from "./pages/Requests.tsx"
import { SignInPage } from "./pages/SignIn.tsx"
import { TopicPage } from "./pages/Topic.tsx"
import { TopicsPage } from "./pages/Topics.tsx"
import { TransactionPage, TransactionsPage } from "./pages/Transactions.tsx"
import { UsersPage } from "./pages/Users.tsx"
import { WayPage } from "./pages/Way.tsx"
import { FilteredLists } from "./parts/Filtered.tsx"
import { OldDataBanner, Unloaded } from "./parts/Notes.tsx"
import { SchemasPage } from "./schemas/Schemas.tsx"
import { applyTheme, nextTheme, type Theme, themeOf } from "./Theme.ts"

/** The route and title of each page, and the call without which it has nothing to show. */
const PAGES = [
  ["cluster", "Cluster"],
  ["topics", "Topics"],
  ["groups", "Groups"],
  ["requests", "Requests", "ClusterTraces"],
  ["fibers", "Fibers", "Fibers"],
  ["configs", "Configs", "Configs"],
  ["schemas", "Schemas"],
  ["users", "Users", "Users"],
  ["acls", "ACLs", "Acls"],
  ["transactions", "Transactions"]
] as const

/** Returns the key of the page at this index. The tenth page has the key 0. */
const keyOf = (index: number): string => String((index + 1) % 10)

const KEYS = [
  ["1 – 9, 0", "go to a page"],
  ["/", "search"],
  ["j  k", "next and previous row; Enter opens it"],
  ["Ctrl Enter", "submit a dialog"],
  ["Esc", "close a dialog, or leave a field"],
  ["?", "show this help"]
] as const

function Page({ place }: { readonly place: Route }) {
  const [page = "cluster", name, tab] = place
  if (page === "topics") return name === undefined ? <TopicsPage /> : <TopicPage key={name} topic={name} tab={tab} />
  if (page === "groups") return name === undefined ? <GroupsPage /> : <GroupPage key={name} group={name} />
  if (page === "requests") return <RequestsPage />
  if (page === "ways") return <WayPage place={place.slice(1)} />
  if (page === "fibers") return <FibersPage />
  if (page === "configs") return <ConfigsPage />
  if (page === "schemas") return <SchemasPage place={place.slice(1)} />
  if (page === "users") return <UsersPage />
  if (page === "acls") return <AclsPage key={name} principal={name} />
  if (page === "transactions") {
    return name === undefined ? <TransactionsPage /> : <TransactionPage key={name} transactionalId={name} />
  }
  return <ClusterPage />
}

interface NavigationProps {
  readonly page: string
  readonly status: Success<"Status">
  readonly help: boolean
  readonly onHelp: () => void
  readonly onSignOut: () => void
}

function Navigation({ page: current, status, help, onHelp, onSignOut }: NavigationProps) {
  const [theme, setTheme] = useState<Theme>(themeOf)
  const may = useAllowed("cluster")
  const cycleTheme = () => {
    const next = nextTheme(theme)
    applyTheme(next)
    setTheme(next)
  }
  return (
    <nav aria-label="Pages">
      <a class="name" href={hrefOf("cluster")}>
        chronik
      </a>
      <ul>
        {PAGES.map(
          ([page, title, needs], i) =>
            (needs === undefined || may(needs) !== false) && (
              <li key={page}>
                <a
                  href={hrefOf(page)}
                  aria-keyshortcuts={keyOf(i)}
                  aria-current={page === current ? "page" : undefined}
                >
                  {title} {help && <kbd>{keyOf(i)}</kbd>}
                </a>
              </li>
            )
        )}
      </ul>
      <footer>
        {(status.principal !== undefined || hasCredentials()) && (
          <p class="who">
            {status.principal ?? "admin key"}
            <button type="button" class="quiet" onClick={onSignOut}>
              sign out
            </button>
          </p>
        )}
        <p>
          node {status.node}
          <br />
          <small>{status.version}</small>
        </p>
        <button type="button" class="quiet" onClick={cycleTheme} title="Light, dark, or the system setting">
          theme: {theme}
        </button>
        <button type="button" class="quiet" onClick={onHelp} aria-expanded={help}>
          shortcuts
        </button>
      </footer>
    </nav>
  )
}

const Help = () => (
  <dl class="keys">
    {KEYS.map(([key, what]) => (
      <div key={key}>
        <dt>
          <kbd>{key}</kbd>
        </dt>
        <dd>{what}</dd>
      </div>
    ))}
  </dl>
)

export function App() {
  const place = useRoute()
  const status = useCall("Status", undefined, 5_000)
  const old = useOldData()
  const [help, setHelp] = useState(false)
  const [isSigningIn, setSigningIn] = useState(false)
  const keys = useMemo(
    () => ({
      ...Object.fromEntries(PAGES.map(([page], i) => [keyOf(i), () => goTo(page)])),
      "/": focusSearch,
      j: () => moveRow(1),
      k: () => moveRow(-1),
      "?": () => setHelp((before) => !before),
      Escape: () => setHelp(false)
    }),
    []
  )
  useKeys(keys)
  if (status.error?.tag === "Unauthorized" || isSigningIn) return <SignInPage />
  if (status.value === undefined) {
    return (
      <main class="alone">
        <Unloaded title="Cannot open the console" error={status.error} />
      </main>
    )
  }
  const signOut = () => {
    forgetCredentials()
    setSigningIn(true)
  }
  return (
    <>
      <Navigation
        page={place[0] ?? "cluster"}
        status={status.value}
        help={help}
        onSignOut={signOut}
        onHelp={() => setHelp(!help)}
      />
      <main class={old.length > 0 ? "old" : undefined}>
        <OldDataBanner errors={old} />
        {help && <Help />}
        <FilteredLists.Provider value={status.value.filteredLists}>
          <Page place={place} />
        </FilteredLists.Provider>
        {status.value.principal !== undefined && (
          <p class="soft">
            <small>You see only the pages, rows and actions that your ACLs allow.</small>
          </p>
        )}
      </main>
    </>
  )
}
