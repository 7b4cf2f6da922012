/** A stand-in for STS, a container's credential endpoint and EC2's IMDSv2. It issues the session tokens `session-1` and so on. */
import { text } from "node:stream/consumers"
import { type Endpoint, type Handler, KEYS, listen } from "./Endpoint.ts"

interface State {
  /** What the token file of a web identity or a Pod Identity must contain. */
  identity: string
  issued: number
  intercept: Handler | undefined
}

export type RoleServer = Endpoint & State & { readonly handle: Handler }

const tag = (name: string, content: string): string => `<${name}>${content}</${name}>`

export const startRoleServer = async (): Promise<RoleServer> => {
  const state: State = { identity: "hunter2-first", issued: 0, intercept: undefined }
  const issue = (tokenName: string): Record<string, string> => ({
    AccessKeyId: KEYS.AWS_ACCESS_KEY_ID,
    SecretAccessKey: KEYS.AWS_SECRET_ACCESS_KEY,
    [tokenName]: `session-${++state.issued}`,
    Expiration: "2099-01-01T00:00:00Z"
  })
  const handle: Handler = async (request, response) => {
    if (state.intercept !== undefined) return state.intercept(request, response)
    const { url = "", method, headers } = request
    const { Action, WebIdentityToken } = Object.fromEntries(new URLSearchParams(await text(request)))
    if (WebIdentityToken === state.identity || (Action === "AssumeRole" && headers.authorization?.includes("=base/"))) {
      const fields = Object.entries(issue("SessionToken")).map(([name, value]) => tag(name, value))
      response.end(tag(`${Action}Response`, tag(`${Action}Result`, tag("Credentials", fields.join("")))))
    } else if (Action !== undefined) {
      const error = tag("Code", "AccessDenied") + tag("Message", `${WebIdentityToken} is wrong`)
      response.writeHead(403).end(tag("ErrorResponse", tag("Error", error)))
    } else if (method === "PUT") response.end("v2")
    else if (
      url === "/task" ||
      headers.authorization === state.identity ||
      headers["x-aws-ec2-metadata-token"] === "v2"
    ) {
      response.end(url.endsWith("/") ? "role" : JSON.stringify(issue("Token")))
    } else response.writeHead(401).end()
  }
  return Object.assign(state, await listen(handle), { handle })
}
