/** Says what this node's settings add to a user's stored password, or put in its place. It is pure. */
import { type BrokerConfig, listenerView } from "@chronik-effect/core/config/BrokerConfig.ts"
import { clientAuthOf, type Listener } from "@chronik-effect/core/config/ListenerConfig.ts"
import type { OtherLogin } from "@chronik-effect/core/security/Credentials.ts"
import { type ListenerSetting, usesSasl } from "../config/Listeners.ts"
import { fixedUsers } from "./FixedUsers.ts"
import { tokenRules } from "./OAuthBearer.ts"

export interface LoginSettings {
  readonly listeners: ReadonlyArray<ListenerSetting>
}

export interface OtherLogins {
  /** The static passwords of all users. */
  readonly fixed: ReadonlyArray<OtherLogin>
  readonly passwordOf: (fixed: OtherLogin) => string
  /** Returns all but the delegation tokens, which are not in the settings. */
  readonly of: (user: string) => ReadonlyArray<OtherLogin>
}

type Rule = Omit<OtherLogin, "user"> & { readonly appliesTo: (user: string) => boolean }

const everyone = (): boolean => true
const MAPPING_RULES = "ssl.principal.mapping.rules"

function rulesWithoutSasl(broker: BrokerConfig, listener: Listener): ReadonlyArray<Rule> {
  const clientAuth = clientAuthOf(broker, listener)
  const isMapped = (listenerView(broker, listener.name).text(MAPPING_RULES) ?? "").includes("RULE:")
  const rule = (kind: Rule["kind"], appliesTo: Rule["appliesTo"]): Rule => ({
    kind,
    listener: listener.name,
    detail: "",
    appliesTo
  })
  return [
    // Without a mapping rule, a certificate's user is a distinguished name.
    ...(clientAuth === "none" ? [] : [rule("certificate-login", (user) => isMapped || user.includes("="))]),
    ...(clientAuth === "required" ? [] : [rule("anonymous-listener", everyone)])
  ]
}

export function otherLogins(broker: BrokerConfig, { listeners }: LoginSettings): OtherLogins {
  const rules: Array<Rule> = []
  const fixed = new Map<OtherLogin, string>()
  // On a node without SASL, no password has ever kept a client out.
  for (const one of listeners.some(({ protocol }) => usesSasl(protocol)) ? listeners : []) {
    const listener = one.name
    if (!usesSasl(one.protocol)) {
      rules.push(...rulesWithoutSasl(broker, one))
      continue
    }
    for (const mechanism of listenerView(broker, listener).list("sasl.enabled.mechanisms")) {
      if (mechanism === "OAUTHBEARER") {
        if (tokenRules(listenerView(broker, listener, mechanism)))
          rules.push({ kind: "oauth-login", listener, detail: "", appliesTo: everyone })
        continue
      }
      const { key: detail, passwords, isClosed } = fixedUsers(broker, listener, mechanism)
      for (const [user, password] of passwords) fixed.set({ user, kind: "static-password", listener, detail }, password)
      if (isClosed)
        rules.push({ kind: "plain-users-listed", listener, detail, appliesTo: (user) => !passwords.has(user) })
    }
  }
  const fixedByUser = Map.groupBy(fixed.keys(), ({ user }) => user)
  const of = (user: string): ReadonlyArray<OtherLogin> => [
    ...(fixedByUser.get(user) ?? []),
    ...rules.flatMap(({ appliesTo, ...login }) => (appliesTo(user) ? { user, ...login } : []))
  ]
  return { fixed: [...fixed.keys()], passwordOf: (login) => fixed.get(login)!, of }
}
