import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
const { transactions } = await admin.transactions()
console.log(transactions.filter(({ state }) => state === "Ongoing"))
for (const hanging of await admin.hangingTransactions()) await admin.abortTransaction(hanging)
