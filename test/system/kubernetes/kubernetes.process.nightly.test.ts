// One round of the Kubernetes checks, on a real control plane that stores its data in Coppice.
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'

const SCRIPT = fileURLToPath(new URL('../../oracles/etcd/kubernetes.mjs', import.meta.url))

test.for(['64MiB', '16KiB'])(
  'a Kubernetes control plane passes its checks while the primary is killed, with a value cache of %s',
  { timeout: 660_000 },
  async (cache, { skip }) => {
    const ran = await runNode([SCRIPT, '--minutes', '0', '--kill-every', '5', '--value-cache', cache], {
      timeoutMs: 600_000,
    })
    skip(ran.out.startsWith('skipped'), ran.out)
    expect(ran, ran.err).toMatchObject({ code: 0, out: expect.stringMatching(/passed, through [1-9]\d* kills/) })
  },
)

test(
  'with a quota on events, a flood of them leaves the control plane working',
  { timeout: 660_000 },
  async ({ skip }) => {
    const ran = await runNode([SCRIPT, '--minutes', '0', '--kill-every', '0', '--event-quota', '512KiB'], {
      timeoutMs: 600_000,
    })
    skip(ran.out.startsWith('skipped'), ran.out)
    expect(ran, ran.err).toMatchObject({ code: 0, out: expect.stringMatching(/ and [1-9]\d* refused[^]*passed/) })
  },
)
