name: Orrery
description: Start Orrery, a database with the protocols of Azure Cosmos DB, for the rest of the job
branding:
  icon: globe
  color: blue

inputs:
  flags:
    description: Flags of `orrery start`, such as `--strict --seed test/seed`. Quote a value that has spaces
    default: ''

outputs:
  endpoint:
    description: The URL of the NoSQL API
    value: ${{ steps.server.outputs.endpoint }}
  connection-string:
    description: For the NoSQL API. A key of your own appears as `<key>`
    value: ${{ steps.server.outputs.connection-string }}
  mongo:
    description: The connection string of the MongoDB API
    value: ${{ steps.server.outputs.mongo }}
  table:
    description: The connection string of the Table API
    value: ${{ steps.server.outputs.table }}
  management:
    description: The URL of the management listener
    value: ${{ steps.server.outputs.management }}
  certificate:
    description: The path of the certificate that HTTPS clients must trust
    value: ${{ steps.server.outputs.certificate }}
  log:
    description: The path of the server's log
    value: ${{ steps.server.outputs.log }}

runs:
  using: composite
  steps:
    - name: Build Orrery
      shell: bash
      working-directory: ${{ github.action_path }}
      run: npm ci --include=dev --no-audit --no-fund
    - name: Start Orrery
      id: server
      shell: bash
      env:
        FLAGS: ${{ inputs.flags }}
      run: node "$GITHUB_ACTION_PATH/scripts/start-in-job.js"
