// The clients of the bank workload (PROTOCOL 9): tellers, which transfer money, and an auditor. Tellers crash at
// defined points of a transfer and are restarted. Every audit must see the total that was paid in, no balance may be
// negative, and every lock must be free at the end.
import { type Bank, Db } from '@coppice/vkv/core'
import { CRASH_POINTS } from '@coppice/vkv/internal'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const ACCOUNTS = ['a', 'b', 'c']
const PAID_IN = 100
const TOTAL = ACCOUNTS.length * PAID_IN

export class BankClients {
  readonly #tasks: ClientTasks
  #names = 0
  #open = false
  transfers = 0
  audits = 0
  deaths = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    const { host, db } = this.#connect('cashier')
    this.#tasks.run(host, async () => {
      for (const account of ACCOUNTS) await this.#insist(host, () => db.bank().open(account, PAID_IN))
      this.#open = true
      await db.close()
    })
    this.#spawnTeller()
    this.#spawnTeller()
    this.#spawnAuditor()
  }

  #connect(role: string): { host: ClientHost; db: Db } {
    const { host, clerk } = this.#tasks.connect(`${role}${++this.#names}`)
    return { host, db: new Db(clerk, { text: this.#tasks.cluster.text }) }
  }

  /** Retries until the call succeeds or the run ends. */
  async #insist(host: ClientHost, call: () => Promise<unknown>): Promise<void> {
    while (!this.#tasks.stopping) {
      try {
        await call()
        return
      } catch (error) {
        outcomeOf(error)
        await host.sleep(50)
      }
    }
  }

  #spawnTeller(): void {
    const { host, db } = this.#connect('teller')
    const { random } = host
    const dieAt = random.chance(0.7) ? random.pick(CRASH_POINTS) : undefined
    let left = 1 + random.int(6)
    const crashPoint = (point: string): Promise<void> | undefined => {
      if (point !== dieAt || --left > 0 || this.#tasks.stopping) return undefined
      this.deaths++
      this.#tasks.kill(host)
      this.#tasks.cluster.kernel.after(random.between(50, 600), () => {
        if (!this.#tasks.stopping) this.#spawnTeller()
      })
      return new Promise<void>(() => undefined)
    }
    const bank = db.bank({ lockTtl: '1200ms', crashPoint })
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        if (this.#open) await this.#transfer(bank, host)
        await host.sleep(random.exponential(60))
      }
      await db.close()
    })
  }

  async #transfer(bank: Bank, host: ClientHost): Promise<void> {
    const [source, target] = host.random.shuffle(ACCOUNTS) as [string, string]
    try {
      const done = await bank.transfer(source, target, 1 + host.random.int(80), { timeout: 5_000 })
      this.transfers++
      const balances = done.ok ? [done.sourceBalance, done.targetBalance] : [done.balance]
      check(
        balances.every((balance) => balance >= 0 && balance <= TOTAL),
        'bank',
        () => `${host.id}: balances ${balances.join(', ')}`,
      )
    } catch (error) {
      outcomeOf(error)
    }
  }

  #spawnAuditor(): void {
    const { host, db } = this.#connect('auditor')
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        await host.sleep(700)
        if (this.#open) await this.#audit(db.bank(), 6_000)
      }
      await db.close()
    })
  }

  async #audit(bank: Bank, timeout: number): Promise<boolean> {
    try {
      const { total, accounts } = await bank.audit({ timeout })
      this.audits++
      check(total === TOTAL && accounts === ACCOUNTS.length, 'bank', () => {
        return `an audit finds ${total} on ${accounts} accounts; paid in were ${TOTAL}`
      })
      return true
    } catch (error) {
      outcomeOf(error)
      return false
    }
  }

  /**
   * The final check, after all faults have healed and all tellers have stopped. Interrupted transfers must be
   * recovered, the total must be right, and every lock must be free.
   */
  finish(boundMs: number): void {
    if (!this.#open) return
    const { host, db } = this.#connect('inspector')
    this.#tasks.run(host, async () => {
      const audited = await this.#audit(db.bank(), boundMs)
      check(audited, 'I10', () => `after everything healed an audit fails within ${boundMs} ms`)
      for (const account of ACCOUNTS) {
        const balance = await db.bank().balance(account)
        check(balance !== undefined && balance >= 0, 'bank', () => `account ${account} has ${balance}`)
      }
      // Wait until the places of crashed tellers in the locks' queues have expired.
      await host.sleep(4_000)
      for await (const { name } of db.locks({ prefix: 'bank/' })) {
        check(false, 'bank', () => `lock ${String(name)} is still held in the end`)
      }
      await db.close()
    })
  }
}
