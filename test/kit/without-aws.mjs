// The environment of every test: the AWS SDK looks up no instance metadata, and reaches nothing but loopback. A test
// of S3 sets AWS_ENDPOINT_URL_S3 to its own server.
const CLOSED_PORT = 'http://127.0.0.1:1'

export const WITHOUT_AWS = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_EC2_METADATA_SERVICE_ENDPOINT: CLOSED_PORT,
  AWS_ENDPOINT_URL: CLOSED_PORT,
}
