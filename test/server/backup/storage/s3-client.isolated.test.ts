// The address of a request to S3. Each request is inspected after it has been signed, and is never sent.
import { expect, onTestFinished, test, vi } from 'vitest'
import { aws } from '../../../../packages/server/src/backup/storage/aws-sdk.ts'
import { readAwsSettings } from '../../../../packages/server/src/backup/storage/aws-settings.ts'
import { createClient } from '../../../../packages/server/src/backup/storage/s3-client.ts'

const ENV = {
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'secret',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_ENDPOINT_URL: undefined,
  AWS_REGION: 'us-east-2',
}
const FIPS = { AWS_USE_FIPS_ENDPOINT: 'true' }
const OTHER_SERVER = { AWS_ENDPOINT_URL: 'https://s3.test' }

test.each([
  ['shop', {}, 'shop.s3.us-east-2.amazonaws.com/key'],
  ['shop', FIPS, 'shop.s3-fips.us-east-2.amazonaws.com/key'],
  ['shop', { AWS_USE_DUALSTACK_ENDPOINT: 'true' }, 'shop.s3.dualstack.us-east-2.amazonaws.com/key'],
  // Amazon's certificate does not cover a host name with more dots.
  ['my.shop', {}, 's3.us-east-2.amazonaws.com/my.shop/key'],
  ['shop', { COPPICE_S3_ADDRESSING_STYLE: 'path' }, 's3.us-east-2.amazonaws.com/shop/key'],
  ['shop', OTHER_SERVER, 's3.test/shop/key'],
  ['shop', { ...OTHER_SERVER, ...FIPS }, 's3.test/shop/key'],
  ['shop', { ...OTHER_SERVER, COPPICE_S3_ADDRESSING_STYLE: 'virtual' }, 'shop.s3.test/key'],
])('the bucket %s with %j is at %s', async (Bucket, variables, address) => {
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const [name, value] of Object.entries({ ...ENV, ...variables })) vi.stubEnv(name, value)
  const client = createClient(`s3://${Bucket}`, await readAwsSettings())
  const handle = vi.spyOn(client.config.requestHandler, 'handle')
  handle.mockResolvedValue({ response: { statusCode: 204, headers: {} } })
  await client.send(new aws.DeleteObjectCommand({ Bucket, Key: 'key' }))
  expect(handle.mock.calls.map(([{ hostname, path }]) => hostname + path)).toEqual([address])
})
