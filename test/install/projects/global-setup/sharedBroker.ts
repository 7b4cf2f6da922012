import { startBroker } from "chronik-effect/testing"

export default async function setup() {
  const broker = await startBroker({ adminPort: 0, remoteControl: true })
  process.env.BROKER_ADMIN = broker.admin
  return broker.close
}
