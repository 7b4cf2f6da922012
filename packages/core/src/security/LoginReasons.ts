/** The reasons why a change of a user's stored password does not decide alone who can log in. */
import type { Finding, Sentences } from "../model/Reason.ts"
import { findingOf } from "../model/Reason.ts"
import { plural } from "../text/Plural.ts"
import type { OtherLogin } from "./Credentials.ts"

export type NodeLogin = OtherLogin & { readonly node: number }

type Where = {
  readonly user: string
  readonly nodes: ReadonlyArray<number>
  readonly listeners: ReadonlyArray<string>
  readonly details: ReadonlyArray<string>
}
type Each<Tag> = Tag extends string ? { readonly _tag: Tag } & Where : never
export type LoginReason = Each<Exclude<OtherLogin["kind"], "static-password">>

const named = (noun: string, items: ReadonlyArray<string | number>): string =>
  `${noun}${items.length === 1 ? "" : "s"} ${items.join(", ")}`
const place = ({ listeners, nodes }: Where): string => `the ${named("listener", listeners)} of ${named("node", nodes)}`

const SENTENCES: Sentences<LoginReason> = {
  "plain-users-listed": (reason) =>
    `User ${reason.user} cannot use PLAIN on ${place(reason)}, because ${reason.details[0]} lists the users of PLAIN. ` +
    "Use SCRAM, or add the user to that list.",
  "delegation-tokens": ({ user, details }) =>
    `User ${user} owns, has requested or may renew ${plural(Math.max(...details.map(Number)), "delegation token")}. ` +
    "Tokens work without the password. To end them, expire them with the admin API or kafka-delegation-tokens.",
  "oauth-login": (reason) =>
    `An OAUTHBEARER token for ${reason.user} still logs in on ${place(reason)}. Disable the user at the issuer, or ` +
    "remove the user's ACLs.",
  "certificate-login": (reason) =>
    `A client certificate that maps to ${reason.user} still logs in on ${place(reason)}. Remove the user's ACLs.`,
  "anonymous-listener": (reason) =>
    `Clients need no login on ${place(reason)}, where they have the permissions of User:ANONYMOUS.`
}

/** Returns one notice for each user and kind. It leaves out static passwords, and the kinds of other releases. */
export function loginFindings(logins: ReadonlyArray<NodeLogin>): ReadonlyArray<Finding<LoginReason>> {
  const known = logins.filter(({ kind }) => Object.hasOwn(SENTENCES, kind))
  return Array.from(Map.groupBy(known, ({ kind, user }) => `${kind} ${user}`).values(), (group) => {
    const all = <A>(of: (login: NodeLogin) => A): Array<A> => [...new Set(group.map(of))].filter((one) => one !== "")
    return findingOf("notice", SENTENCES, {
      _tag: group[0]!.kind as LoginReason["_tag"],
      user: group[0]!.user,
      nodes: all(({ node }) => node).sort((a, b) => a - b),
      listeners: all(({ listener }) => listener),
      details: all(({ detail }) => detail)
    })
  })
}
