// The lock demo: processes take turns at one lock while a holder and the primary are killed. Each turn reads a list and
// writes it back with one more token, so two holders at the same time would lose a turn.
import { connect } from 'coppice'

const WORKERS = ['alice', 'bob', 'carol']
const TURNS = 8

export async function play(stage) {
  stage.step('Dave takes the lock, and is killed while he holds it')
  await stage.client('dave', 'lock.mjs', '--name', 'dave', '--crash').ended

  stage.step('Three processes wait until his lock expires, and then take turns')
  const workers = WORKERS.map((name) => stage.client(name, 'lock.mjs', '--name', name, '--turns', String(TURNS)))
  await workers[0].printed(/turn 1 /)
  await stage.killPrimary()
  const codes = await Promise.all(workers.map(({ ended }) => ended))

  stage.step('A holder stalls for longer than its lock lasts, and then tries to write')
  codes.push(await stage.client('erin', 'lock.mjs', '--workers', '0').ended)

  const db = await connect(`coppice://${stage.config}`, { timeout: '60s' })
  const tokens = JSON.parse(await db.kv.get('demo/turns').finally(() => db.close()))
  const inOrder = tokens.every((token, i) => i === 0 || token > tokens[i - 1])
  const expected = WORKERS.length * TURNS
  return {
    isRight: codes.every((code) => code === 0) && inOrder && tokens.length === expected,
    summary: `${tokens.length} of ${expected} turns are recorded, with ${inOrder ? 'rising' : 'UNORDERED'} fencing tokens`,
  }
}
