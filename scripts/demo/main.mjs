// `npm run demo:bank` and `npm run demo:lock` run the setup, and then the named demo on a temporary cluster.
import { sourceCommand } from '../setup.mjs'
import { Stage } from './stage.mjs'

let stage
try {
  stage = new Stage(await sourceCommand())
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stage.close().then(() => process.exit(130)))
  const { play } = await import(`./${process.argv[2]}.mjs`)
  await stage.start()
  const { isRight, summary } = await play(stage)
  console.log(`\naudit ${isRight ? 'passed' : 'FAILED'}: ${summary}`)
  process.exitCode = isRight ? 0 : 1
} catch (error) {
  if (!stage?.isClosing) console.error(error.message)
  process.exitCode = 1
} finally {
  await stage?.close()
}
