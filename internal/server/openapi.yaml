openapi: 3.1.0
info:
  title: tridentd
  version: "1"
  description: |
    The HTTP API of one running pipeline. Everything that it returns has committed.

    `x-role` is the role that an operation needs: public, reader, poster, operator, or socket (the data directory's
    socket only). Without a configured token, loopback clients are readers if they run as root or as the pipeline's user.
    Later versions may add fields.

    Times are RFC 3339 in UTC. Cells of rows are JSON values: integers have all their digits (they can exceed 2^53),
    decimals are strings, bytes are base64, and NaN and infinities are the strings "NaN", "+Inf" and "-Inf".

    Every GET below /api/v1 that needs the role reader accepts `_at_least` and `_timeout`, or their headers. It then waits
    until the process has that txid, and otherwise fails with status 504.

    An event stream is text/event-stream. `x-events` maps each event name to the schema of its JSON data.
security: [{token: []}, {session: []}, {}]
paths:
  /:
    get:
      summary: The console if the request accepts text/html, otherwise a list of routes
      x-role: public
      responses:
        "200": {description: OK, content: {text/html: {}, text/plain: {}}}
  /assets/{file}:
    get:
      summary: A file of the console
      x-role: public
      parameters: [{name: file, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: OK, content: {"*/*": {}}}
        "404": {description: There is no such file, content: {text/plain: {}}}
  /healthz:
    get:
      summary: Liveness probe
      x-role: public
      responses:
        "200": {description: The process is alive, content: {text/plain: {}}}
        "503": {description: The process is a worker of a cluster that hangs, content: {text/plain: {}}}
  /readyz:
    get:
      summary: Readiness probe. A paused pipeline is ready.
      x-role: public
      parameters:
        - name: standby
          in: query
          description: Also accept a leader, or a standby that has found the lock held, unless it is failing or stopping
          schema: {enum: [ok]}
        - name: migrating
          in: query
          description: Also accept a process that answers from the previous version during the migration at its start
          schema: {enum: [ok]}
      responses:
        "200": {description: Batches can be processed, content: {text/plain: {}}}
        "503": {description: One reason per line. Callers without a role get only a code., content: {text/plain: {}}}
  /metrics:
    get:
      summary: Prometheus metrics. Public on --metrics-listen.
      x-role: reader
      responses:
        "200": {description: OK, content: {text/plain: {}}}
        default: {$ref: "#/components/responses/Error"}
  /debug/pprof/{profile}:
    get:
      summary: A Go profile, such as heap, goroutine, profile (CPU) or trace. Needs --pprof.
      x-role: operator
      parameters:
        - {name: profile, in: path, required: true, schema: {type: string}}
        - {name: seconds, in: query, description: For profile and trace, schema: {type: integer, default: 30, maximum: 300}}
        - {name: debug, in: query, description: 1 or 2 for text, schema: {type: integer}}
      responses:
        "200": {description: OK, content: {application/octet-stream: {}, text/plain: {}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/openapi.yaml:
    get:
      summary: This document
      x-role: public
      responses:
        "200": {description: OK, content: {application/yaml: {}}}
  /api/v1/session:
    get:
      summary: The caller's role. A missing or wrong token gives the role "none".
      x-role: public
      parameters:
        - {name: challenge, in: query, description: Random text for which the answer has a proof, schema: {type: string}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Session"}}}}
    post:
      summary: Exchange the bearer token for a cookie, for EventSource and download links
      description: The cookie authorizes only a reader's GET requests. It ends after 12 hours, or with its token.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Session"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Remove the cookie
      x-role: public
      responses:
        "204": {description: Removed}
  /api/v1/status:
    get:
      summary: The pipeline's status, from memory
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/events:
    get:
      summary: The status at once and then every second, and each new sample
      description: |
        When the process exits, the stream ends with one more status, which has the cause if the pipeline has failed,
        and then a failure with the code `unavailable`.
      x-role: reader
      x-events:
        status: {$ref: "#/components/schemas/Status"}
        catalog: {$ref: "#/components/schemas/Catalog"}
        sample: {$ref: "#/components/schemas/Sample"}
        failure: {$ref: "#/components/schemas/Error"}
      parameters:
        - {name: partitions, in: query, description: With false the list of partitions is empty, schema: {type: boolean, default: true}}
        - {name: catalog, in: query, description: Also send the catalog at once and after each reload, schema: {type: boolean, default: false}}
      responses:
        "200": {description: OK, content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/history:
    get:
      summary: One sample per second for the last 15 minutes of this process, oldest first
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/catalog:
    get:
      summary: The tables, views and sinks of a pipeline in SQL, and the operators that serve them
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Catalog"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/graph:
    get:
      summary: The physical plan as a graph, with rates, time per operator and state sizes
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Graph"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/operators:
    get:
      summary: The rows, state size and time of each source and operator. Only the leader, or the master, answers.
      x-role: reader
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/OperatorStats"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/positions:
    get:
      summary: The committed positions, from the store
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Positions"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/offsets:
    get:
      summary: Each partition's committed offset next to the consumer group's, ZooKeeper's and the log end
      description: Waits up to 3 s for the servers. Those that fail are listed in `errors`, and the rest is returned.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Offsets"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/waits:
    get:
      summary: The windows, sessions, rows and timers that hold results back, with what they wait for
      description: Reads the store for up to 3 s. A standby without a journal has no store open, and fails.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Waits"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/doctor:
    get:
      summary: The findings of `tridentd doctor`. Takes up to 15 s.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Finding"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/ledger:
    get:
      summary: Whole ledger entries in txid order, streamed
      x-role: reader
      parameters:
        - {name: from, in: query, schema: {type: integer}}
        - {name: to, in: query, description: Inclusive; 0 is the last, schema: {type: integer}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/LedgerEntry"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/batches:
    get:
      summary: A page of batch summaries, newest first
      x-role: reader
      parameters:
        - {name: to, in: query, description: The newest txid of the page; by default the last, schema: {type: integer}}
        - {$ref: "#/components/parameters/limit"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Batches"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/batches/find:
    get:
      summary: The batch that read an offset, or the last one that had committed at a time; 404 if there is none
      x-role: reader
      parameters:
        - {name: time, in: query, schema: {type: string, format: date-time}}
        - {name: offset, in: query, schema: {type: integer}}
        - {name: source, in: query, description: "Source, topic and partition must select one partition", schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}}
        - {$ref: "#/components/parameters/partition"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/LedgerEntry"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/batches/{txid}:
    get:
      summary: One ledger entry
      x-role: reader
      parameters: [{$ref: "#/components/parameters/txid"}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/LedgerEntry"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/batches/{txid}/records:
    get:
      summary: A batch's input records, reread from the source and checked against the ledger's digest
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/txid"}
        - {name: source, in: query, schema: {type: string}}
        - {name: topic, in: query, schema: {type: string}}
        - {$ref: "#/components/parameters/partition"}
        - {name: offset, in: query, description: Skip the records before this offset, schema: {type: integer}}
        - {$ref: "#/components/parameters/limit"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Records"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states:
    get:
      summary: The schemas of the states, by name. Names with a leading _ or a dot belong to the engine.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/StateSchema"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}:
    get:
      summary: All selected rows as objects, streamed in key order. The header Tridentd-Txid has their txid.
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/name"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/_at_least"}
        - {$ref: "#/components/parameters/_timeout"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {type: object}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}/rows:
    get:
      summary: A page of rows in key order
      description: |
        Each page is of the latest txid. With `match`, `starts_with` or `contains`, a request examines at most 200,000
        rows, so a page can be short or empty and still have a `next`.
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/name"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/from"}
        - {$ref: "#/components/parameters/to"}
        - {$ref: "#/components/parameters/match"}
        - {$ref: "#/components/parameters/starts_with"}
        - {$ref: "#/components/parameters/contains"}
        - {$ref: "#/components/parameters/windows"}
        - {$ref: "#/components/parameters/cursor"}
        - {$ref: "#/components/parameters/until"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/text"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Page"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}/download:
    get:
      summary: All selected rows of one txid, as an attachment
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/name"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/from"}
        - {$ref: "#/components/parameters/to"}
        - {$ref: "#/components/parameters/match"}
        - {$ref: "#/components/parameters/starts_with"}
        - {$ref: "#/components/parameters/contains"}
        - {$ref: "#/components/parameters/windows"}
        - {name: format, in: query, schema: {enum: [csv, json], default: csv}}
      responses:
        "200": {description: OK, content: {text/csv: {}, application/json: {schema: {type: array, items: {type: object}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}/changes:
    get:
      summary: The committed changes to the selected rows
      description: |
        The first event has `reset`: read the rows then, and apply later events whose txid is above the page's. An
        event covers all batches since the previous one, and at most four are sent per second. If more than `limit`
        rows changed, it has `reset` and no rows. The event `failure` ends the stream.

        With `initial=true`, no other request is needed: each `reset` comes with all selected rows as of its txid. More
        than `limit` rows or changes are sent as several events of one txid, all but the last with `more`.
      x-role: reader
      x-events: {changes: {$ref: "#/components/schemas/Changes"}, failure: {$ref: "#/components/schemas/Error"}}
      parameters:
        - {$ref: "#/components/parameters/name"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/from"}
        - {$ref: "#/components/parameters/to"}
        - {$ref: "#/components/parameters/match"}
        - {$ref: "#/components/parameters/starts_with"}
        - {$ref: "#/components/parameters/contains"}
        - {$ref: "#/components/parameters/windows"}
        - {$ref: "#/components/parameters/cursor"}
        - {$ref: "#/components/parameters/until"}
        - {name: initial, in: query, description: Send the rows with each reset, schema: {type: boolean, default: false}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
        - {$ref: "#/components/parameters/text"}
      responses:
        "200": {description: OK, content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}/diff:
    get:
      summary: The rows that differ between two txids
      description: |
        Earlier txids are rebuilt from kept changes or by replay, for up to 5 minutes after the store has been copied.
        The columns are `change` (added,
        changed or removed), the key, `was_` and each value column, and `now_` and each value column.
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/name"}
        - {name: from, in: query, required: true, description: 0 is before the first batch, schema: {type: integer}}
        - {name: to, in: query, description: By default the last txid, schema: {type: integer}}
        - name: offset
          in: query
          description: How many rows to skip. For the next page, add the number of rows received, and set `to` to `to_txid`.
          schema: {type: integer, default: 0}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/text"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Diff"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}/explain:
    get:
      summary: The batches that changed one row, newest first, with its values before and after
      description: Pass `key` once for every key column, or `id`.
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/name"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {name: id, in: query, description: A row's id, schema: {type: string}}
        - {name: from, in: query, description: The first txid of interest; by default 1000 before the last, schema: {type: integer}}
        - name: before
          in: query
          description: Lists only earlier changes. For the next page, pass the last change's txid, and set `from` to `from_txid`.
          schema: {type: integer}
        - {name: timeout, in: query, description: When to return what was found; at most 5m, schema: {type: string, default: 30s}}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/text"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/queries:
    get:
      summary: The queries that the pipeline declares
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Query"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/queries/{name}:
    parameters:
      - {$ref: "#/components/parameters/name"}
      - {$ref: "#/components/parameters/_at_least"}
      - {$ref: "#/components/parameters/_timeout"}
    get:
      summary: Call a query. The other parameters are its arguments.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {type: object}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Call a query with its arguments in a JSON object of at most 16 MiB
      x-role: reader
      requestBody: {content: {application/json: {schema: {type: object}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {type: object}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/streams:
    get:
      summary: The schemas of the updating streams that can be read like states, by name
      description: |
        Their rows are computed on request by `/states/{name}`, `/rows` and `/download`. Several rows can share a key, and
        those of a join or a merged stream are not in key order.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/StateSchema"}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/sql:
    get:
      summary: The result of one SELECT over the states and streams. The header Tridentd-Txid has its txid.
      x-role: reader
      parameters:
        - {name: q, in: query, required: true, schema: {type: string}}
        - {$ref: "#/components/parameters/state"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/from"}
        - {$ref: "#/components/parameters/to"}
        - {$ref: "#/components/parameters/match"}
        - {$ref: "#/components/parameters/starts_with"}
        - {$ref: "#/components/parameters/contains"}
        - {$ref: "#/components/parameters/windows"}
        - {name: format, in: query, description: "CSV is an attachment, and so is JSON with `state`", schema: {enum: [json, csv], default: json}}
        - {$ref: "#/components/parameters/_at_least"}
        - {$ref: "#/components/parameters/_timeout"}
      responses:
        "200": {description: OK, content: {text/csv: {}, application/json: {schema: {type: array, items: {type: object}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: The same for a SELECT of at most 1 MiB in the body
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/state"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/from"}
        - {$ref: "#/components/parameters/to"}
        - {$ref: "#/components/parameters/match"}
        - {$ref: "#/components/parameters/starts_with"}
        - {$ref: "#/components/parameters/contains"}
        - {$ref: "#/components/parameters/windows"}
        - {name: format, in: query, description: "CSV is an attachment, and so is JSON with `state`", schema: {enum: [json, csv], default: json}}
        - {$ref: "#/components/parameters/_at_least"}
        - {$ref: "#/components/parameters/_timeout"}
      requestBody: {content: {application/sql: {schema: {type: string}}}}
      responses:
        "200": {description: OK, content: {text/csv: {}, application/json: {schema: {type: array, items: {type: object}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/sql/rows:
    get:
      summary: The first rows of the result of a SELECT, with their columns and txid
      x-role: reader
      parameters:
        - {name: q, in: query, required: true, schema: {type: string}}
        - {$ref: "#/components/parameters/state"}
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/spelling"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/from"}
        - {$ref: "#/components/parameters/to"}
        - {$ref: "#/components/parameters/match"}
        - {$ref: "#/components/parameters/starts_with"}
        - {$ref: "#/components/parameters/contains"}
        - {$ref: "#/components/parameters/windows"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/_at_least"}
        - {$ref: "#/components/parameters/_timeout"}
        - {$ref: "#/components/parameters/text"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Result"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/rejected:
    get:
      summary: A page of the state _rejected, by source, topic, partition and offset
      description: The key, value and cause of a row from beneath followed views are withheld.
      x-role: reader
      parameters:
        - {$ref: "#/components/parameters/kind"}
        - {$ref: "#/components/parameters/cursor"}
        - {$ref: "#/components/parameters/limit"}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/RejectedRows"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/dead-letters:
    get:
      summary: The newest dead letters, newest first. Empty if the pipeline has no dead-letter queue.
      x-role: reader
      parameters: [{$ref: "#/components/parameters/kind"}, {$ref: "#/components/parameters/limit"}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/DeadLetters"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/savepoints:
    get:
      summary: The savepoints in the pipeline's savepoint location, newest first
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Savepoints"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a savepoint there, and return when it is complete
      x-role: operator
      parameters: [{name: name, in: query, description: By default txid-N, schema: {type: string}}]
      responses:
        "201": {description: Created, content: {application/json: {schema: {$ref: "#/components/schemas/Savepoint"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/verify:
    get:
      summary: The progress or result of the latest verification
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Verification"}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Start `replay --verify` in the background, unless it is running. It changes nothing.
      x-role: reader
      responses:
        "202": {description: Running, content: {application/json: {schema: {$ref: "#/components/schemas/Verification"}}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Cancel the verification. One that an operator requested needs an operator.
      x-role: reader
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Verification"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/pause:
    post:
      summary: Begin no further batch. Those in flight still commit. A restart ends the pause. A standby refuses.
      x-role: operator
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/resume:
    post:
      summary: End a pause. A standby refuses.
      x-role: operator
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/reload:
    post:
      summary: Read the pipeline's file again, and wait until the new version runs
      description: >-
        Takes no body. After an error the previous version keeps running: 400 for a mistake in the file or a change that
        needs a restart, 409 for a change that needs a decision or a view that fails on a row. The reload continues if
        the client disconnects. A pipeline that is held after a failure starts again after the response, and the status
        then shows the result.
      x-role: operator
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [txid, changes]
                properties:
                  txid: {type: integer, description: Of the change's ledger entry; 0 if it needed none}
                  changes: {type: array, items: {type: string}}
                  stalled: {$ref: "#/components/schemas/Error"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/disk:
    get:
      summary: The disk space of this process's store and base snapshots
      x-role: reader
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [store_bytes, bases, base_bytes]
                properties:
                  store_bytes: {type: integer}
                  bases: {type: integer}
                  base_bytes: {type: integer, description: Of the files that only base snapshots keep}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/reclaim:
    post:
      summary: Free the disk space of removed views and base snapshots
      description: >-
        Replaces this process's base snapshots by one of the present txid. Earlier txids may then need a savepoint to be
        replayed or queried.
      x-role: operator
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [bytes, base_txid]
                properties:
                  bytes: {type: integer}
                  base_txid: {type: integer, description: Of the remaining base snapshot; 0 if there is none}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/states/{name}/delete:
    post:
      summary: Delete keys from a table, an updater or an aggregate
      description: >-
        Returns once the batch that deletes them has committed. Updating states and sinks downstream follow. Only the
        leader or master accepts it. If the request is interrupted, the deletion may still commit.
      x-role: operator
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [keys]
              properties:
                keys: {type: array, items: {type: array, items: {type: string}}, description: "A literal text for each key column of each key. A time needs an offset, unless the pipeline is in SQL and its zone is UTC."}
                dry_run: {type: boolean, description: Only check the request}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [txid]
                properties:
                  txid: {type: integer, description: Of the batch; 0 after a dry run}
                  absent: {type: array, items: {type: array, items: {type: string}}, description: The keys that had no row}
                  views: {type: array, items: {type: string}, description: The other views and sinks that use the same groups}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/sources/{name}:
    post:
      summary: Post records to a source with the connector http
      description: >-
        Returns once all records are durable. A request is taken whole or not at all. It needs a token for posting, or an
        operator's. Without token files, only the pipeline's own user may post. After 429 or 503, wait as Retry-After says.
      x-role: poster
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
        - {name: Idempotency-Key, in: header, description: A request that repeats an accepted key within 24 hours adds nothing, schema: {type: string}}
        - {name: Content-Encoding, in: header, schema: {type: string, enum: [gzip, identity]}}
      requestBody:
        required: true
        content:
          application/json: {schema: {description: "An object, or an array of objects"}}
          application/x-ndjson: {schema: {type: string}}
          text/csv: {schema: {type: string}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [records, repeated]
                properties:
                  records: {type: integer}
                  repeated: {type: boolean, description: An earlier request with the same key has brought the records}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/resync:
    post:
      summary: Copy tables from PostgreSQL again
      description: >-
        Returns once the request is stored, and does not wait for the copy. The tables are suspended
        meanwhile, and views and sinks then get only the differences.
      x-role: operator
      parameters:
        - {name: table, in: query, description: A table to copy; all by default, schema: {type: array, items: {type: string}}}
      responses:
        "202":
          description: Accepted
          content:
            application/json:
              schema:
                type: object
                required: [sources]
                properties:
                  sources: {type: array, items: {type: string}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/resync/dry-run:
    post:
      summary: Compare tables with PostgreSQL
      description: Changes and suspends nothing. Both sides are compared as of the same transaction.
      x-role: operator
      parameters:
        - {name: table, in: query, description: A table to compare; all by default, schema: {type: array, items: {type: string}}}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [source, txid, equal, missing, extra, changed]
                  properties:
                    source: {type: string}
                    txid: {type: integer}
                    equal: {type: integer}
                    missing: {type: integer, description: Rows that only the database has}
                    extra: {type: integer, description: Rows that only the store has}
                    changed: {type: integer, description: Rows with other values}
                    examples: {type: array, items: {type: string}, description: Up to 100 of the rows that differ}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/stop:
    post:
      summary: Start a graceful shutdown
      x-role: operator
      responses:
        "202": {description: Shutting down}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/checkpoint:
    post:
      summary: Copy the store to a new directory
      x-role: socket
      parameters:
        - {name: dir, in: query, required: true, description: An absolute path, schema: {type: string}}
        - {name: placed, in: query, description: Leave out the rows of a cluster's slots, schema: {type: boolean}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: object, required: [txid], properties: {txid: {type: integer}}}}}}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
    session: {type: apiKey, in: cookie, name: tridentd_session, description: The name ends in a hash of the host and port.}
  parameters:
    _at_least: {name: _at_least, in: query, description: Wait for this txid; also the header Tridentd-At-Least, schema: {type: integer}}
    _timeout: {name: _timeout, in: query, description: At most 10m; also the header Tridentd-Timeout, schema: {type: string, default: 10s}}
    name: {name: name, in: path, required: true, schema: {type: string}}
    txid: {name: txid, in: path, required: true, schema: {type: integer}}
    limit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 100}}
    kind: {name: kind, in: query, schema: {enum: [bad, late, future]}}
    key: {name: key, in: query, description: The values of the leading key columns in order, schema: {type: array, items: {type: string}}}
    spelling:
      name: spelling
      in: query
      description: >-
        Without it, keys are literal. shown: as in the console, null and NULL are a null, and a string may be in the quotes
        of JSON. printed: as in the commands, a key without a row is read as their formats print it. Only
        /states/{name} and its explain take printed.
      schema: {enum: [shown, printed]}
    prefix: {name: prefix, in: query, description: The next key column (a string) starts with this text, schema: {type: string}}
    from: {name: from, in: query, description: The next key column is at least this value, schema: {type: string}}
    to: {name: to, in: query, description: The next key column is less than this value, schema: {type: string}}
    match: {name: match, in: query, description: COLUMN=TEXT for any key column, schema: {type: array, items: {type: string}}}
    starts_with: {name: starts_with, in: query, description: COLUMN=TEXT for any key column that is shown with TEXT at its start, schema: {type: array, items: {type: string}}}
    state: {name: state, in: query, description: "The query sees only those rows of this state that `key` and the following parameters select", schema: {type: string}}
    partition: {name: partition, in: query, description: "A number, or a name such as orders-3", schema: {type: string}}
    contains: {name: contains, in: query, description: Some key column is shown with this text in it in any case, schema: {type: string}}
    text:
      name: text
      in: query
      description: Give the values that have SQL types as strings, as psql shows them
      schema: {type: boolean, default: false}
    windows: {name: windows, in: query, description: Only this many of the newest windows, schema: {type: integer}}
    cursor: {name: cursor, in: query, description: Start at this row id or `next`, schema: {type: string}}
    until: {name: until, in: query, description: End before this row id or `next`, schema: {type: string}}
  responses:
    Error:
      description: |
        400 bad request, 401 missing or wrong token, 403 role, Host or Origin not allowed, 404 not found, 413 body too
        large, 429 too many expensive requests at once, 500 permanent failure, 503 transient failure, 504 timeout.
      content:
        application/json:
          schema:
            type: object
            required: [error]
            properties:
              error: {$ref: "#/components/schemas/Error"}
              positions:
                description: Where the mistakes of an ad hoc query are
                type: array
                items: {$ref: "#/components/schemas/Position"}
  schemas:
    Position:
      description: A mistake. Its line and its column count from 1, and the column counts characters.
      type: object
      required: [line, column, message]
      properties: {line: {type: integer}, column: {type: integer}, message: {type: string}}
    Error:
      type: object
      required: [kind, code, message]
      properties:
        kind: {enum: [transient, permanent]}
        code: {type: string}
        message: {type: string}
        remedy: {type: string}
        txid: {type: integer}
        since: {type: string, format: date-time}
        record:
          description: The input record that has stopped the pipeline, if the process stays up and could read it again
          $ref: "#/components/schemas/InputRecord"
    Session:
      type: object
      required: [role, token_required]
      properties:
        role: {enum: [none, reader, operator]}
        token_required: {type: boolean}
        url: {type: string, description: The address of the API. Only the socket reports it}
        token_file: {type: string, description: The file of the token that the daemon has made because it cannot identify local users}
        proof: {type: string, description: Shows to tridentd's commands that the daemon at this address knows that token}
    Phases:
      description: Seconds per phase of a batch. In the ledger, commit is 0, because an entry is part of its own commit.
      type: object
      required: [plan, read, process, commit]
      properties: {plan: {type: number}, read: {type: number}, process: {type: number}, commit: {type: number}}
    Status:
      type: object
      required: [pipeline, version, pid, data, started, uptime_seconds, ready, stopping, paused, epoch, committed_txid,
        in_flight, partitions, failing, batch_seconds]
      properties:
        pipeline: {type: string}
        version: {type: string}
        pid: {type: integer}
        data: {type: string}
        listen: {type: string}
        started: {type: string, format: date-time}
        uptime_seconds: {type: number}
        role: {enum: [leader, standby], description: Absent without a lock. In a cluster the master is the leader.}
        cluster: {$ref: "#/components/schemas/Cluster"}
        ready: {type: boolean}
        reasons: {type: array, items: {type: string}, description: Why it is not ready}
        stopping: {type: boolean}
        held: {type: boolean, description: "The pipeline has failed, and its process stays up. A reload starts it again."}
        paused: {type: boolean, description: The pause is complete once in_flight is empty}
        file:
          description: Absent unless the pipeline was read from a file
          type: object
          required: [path, differs]
          properties:
            path: {type: string}
            differs: {type: boolean, description: It has been edited since the running version was read from it}
            reloading: {type: string, description: The current step of a reload in progress}
            error: {$ref: "#/components/schemas/Error"}
        epoch: {type: integer}
        committed_txid: {type: integer}
        committed_at: {type: string, format: date-time}
        in_flight:
          type: array
          items:
            type: object
            required: [txid, attempt, phase]
            properties: {txid: {type: integer}, attempt: {type: string}, phase: {type: string}}
        partitions:
          type: array
          items:
            description: An unknown offset or lag is -1
            type: object
            required: [source, topic, partition, committed, end, log_end, lag]
            properties:
              source: {type: string}
              topic: {type: string}
              partition: {type: integer}
              committed: {type: integer}
              end: {type: integer}
              log_end: {type: integer, description: Above end while an open transaction holds the partition back}
              lag: {type: integer}
              oldest: {type: string, format: date-time}
              error: {type: string}
              event_time: {$ref: "#/components/schemas/PartitionTime"}
        mirrors:
          type: array
          items:
            type: object
            required: [name, txid, pending]
            properties:
              name: {type: string}
              txid: {type: integer}
              pending: {type: boolean}
              written: {type: string, format: date-time}
              error: {$ref: "#/components/schemas/Error"}
              failures: {type: object, additionalProperties: {type: integer}}
        sinks:
          type: array
          items:
            type: object
            required: [name, target, txid, records]
            properties:
              name: {type: string}
              target: {type: string}
              txid: {type: integer}
              records: {type: integer}
              waiting: {type: integer, description: How many of the records wait for the next commit of a paced sink}
              waiting_since: {type: string, format: date-time}
        savepoints:
          description: The scheduled savepoints
          type: object
          required: [place, txid, bytes, made, failures]
          properties:
            place: {type: string}
            name: {type: string}
            txid: {type: integer}
            bytes: {type: integer}
            seconds: {type: number}
            covered: {type: string, format: date-time}
            made: {type: integer}
            failures: {type: integer}
            error: {$ref: "#/components/schemas/Error"}
        postgres:
          description: The sessions of PostgreSQL's clients. Absent if the process does not listen for them.
          type: object
          required: [listen, max_sessions, sessions, slow_queries]
          properties:
            listen: {type: string}
            max_sessions: {type: integer}
            sessions:
              description: Oldest first
              type: array
              items:
                type: object
                required: [pid, address, user, application, started, state, since, query]
                properties:
                  pid: {type: integer, description: The result of pg_backend_pid()}
                  address: {type: string}
                  user: {type: string}
                  application: {type: string}
                  started: {type: string, format: date-time}
                  state: {enum: [active, idle, idle in transaction, idle in transaction (aborted)]}
                  since: {type: string, format: date-time, description: When it entered the state}
                  query: {type: string, description: The first 512 bytes of its current or last statement}
            slow_queries:
              description: The last 20 statements that took a second or more, newest first
              type: array
              items:
                type: object
                required: [pid, address, user, application, ended, seconds, query]
                properties:
                  pid: {type: integer}
                  address: {type: string}
                  user: {type: string}
                  application: {type: string}
                  ended: {type: string, format: date-time}
                  seconds: {type: number}
                  query: {type: string}
                  sqlstate: {type: string, description: Present if it has failed}
        ledger:
          type: object
          required: [first_txid, base_txid, bytes]
          properties:
            first_txid: {type: integer}
            base_txid: {type: integer}
            bytes: {type: integer}
            held_for: {type: string}
            replay_from_txid: {type: integer, description: The first batch that this version can replay from the remaining input and without a savepoint}
            replay_since: {type: string, format: date-time}
        rejected:
          description: The rows that this process has rejected, the most frequent cause first
          type: array
          items:
            type: object
            required: [kind, step, count, dead_letters, cause, location]
            properties:
              kind: {enum: [bad, late, future]}
              step: {type: string}
              count: {type: integer}
              dead_letters: {type: boolean}
              cause: {type: string}
              location: {type: string}
              remedy: {type: string}
        warnings: {type: array, items: {type: string}}
        databases: {type: array, items: {$ref: "#/components/schemas/Database"}}
        drift: {type: array, items: {type: string}, description: The views and functions that only the database has changed}
        slow:
          description: The batch and the fill that have run for ten seconds or more, or have timed out.
          type: array
          items:
            type: object
            required: [seconds, rows_examined, rows_emitted, spilled_bytes, message]
            properties:
              txid: {type: integer, description: Absent for a fill}
              seconds: {type: number}
              step: {type: string, description: The step that has taken the most time. Absent if the batch only waits}
              operator: {type: string, description: The source or the operator of that step}
              rows_examined: {type: integer, description: By that step so far}
              rows_emitted: {type: integer}
              spilled_bytes: {type: integer, description: By all steps so far}
              message: {type: string, description: "All this in one line, with the key that has the most rows"}
        event_times:
          description: The sources that have event time. Absent while the process has no store open.
          type: array
          items: {$ref: "#/components/schemas/SourceTime"}
        impaired_views:
          description: The views and sinks in SQL whose status in tridentd.views is neither current nor unknown
          type: array
          items:
            type: object
            required: [name, status]
            properties:
              name: {type: string}
              status: {type: string, description: "Such as failed, suspended or held"}
              cause: {type: string}
        histories:
          description: The views and states that count their input as written only from some time on
          type: array
          items:
            type: object
            required: [name, kind, txid, since]
            properties:
              name: {type: string}
              kind: {type: string, description: "accepted if it keeps what an earlier version counted, or partial if it lacks input"}
              txid: {type: integer, description: Of the migration}
              since: {type: string, format: date-time}
        failed_views:
          description: The views that cannot be read, because their query fails on a row. Reading one gives 409.
          type: array
          items:
            type: object
            required: [name, rows, row, cause]
            properties:
              name: {type: string}
              rows: {type: integer, description: "How many rows fail, at least"}
              row: {type: string, description: Identifies the first of them}
              cause: {type: string}
        last_error: {$ref: "#/components/schemas/Error"}
        failing: {type: boolean, description: last_error persists}
        batch_seconds: {$ref: "#/components/schemas/Phases"}
    Database:
      description: A database whose tables the pipeline replicates. An unknown size or lag is -1
      type: object
      required: [name, sources, lag_bytes, lag_seconds, retained_bytes]
      properties:
        name: {type: string}
        sources: {type: array, items: {type: string}}
        slot: {type: string, description: The replication slot}
        loading: {type: string, description: The progress of a load; absent if there is none}
        suspended: {type: object, additionalProperties: {type: string}, description: "Why tables are suspended, by source"}
        adopted: {type: array, items: {type: string}, description: The lines of the file whose types the database has outgrown}
        warnings: {type: array, items: {type: string}, description: Why readers can get other rows than from the database}
        copied_rows: {type: integer, description: Of the table that is being copied}
        expected_rows: {type: integer, description: The server's estimate for that table}
        measured: {type: string, format: date-time, description: When the server was last asked for the following}
        lag_bytes: {type: integer, description: The size of the log that has not been received}
        lag_seconds: {type: number, description: The age of the oldest log that has not been received or committed}
        retained_bytes: {type: integer, description: The size of the log that the server keeps for the slot}
    Cluster:
      description: The cluster as this worker knows it
      type: object
      required: [worker, workers, slots]
      properties:
        worker: {type: string, description: This one}
        master: {type: string, description: Absent if none has answered lately}
        workers: {type: array, items: {type: string}, description: "This one, the master and the slots' owners"}
        master_status:
          description: The master's status, without its partitions. Absent on the master, and if none has answered lately.
          $ref: "#/components/schemas/Status"
        slots:
          type: array
          items:
            type: object
            required: [slot, phase, applied_txid, restored_bytes, total_bytes]
            properties:
              slot: {type: integer}
              worker: {type: string, description: Absent if no owner is known}
              phase: {enum: [unassigned, restoring, ready]}
              applied_txid: {type: integer}
              restored_bytes: {type: integer}
              total_bytes: {type: integer, description: The estimated size of a restore; 0 if it is not known}
    Sample:
      description: The interval that ends at `time`
      type: object
      required: [time, txid, batches, records_per_second, bytes_per_second, rejected_per_second, batch_seconds, lag,
        watermark_delay_seconds, memory_bytes, heap_bytes]
      properties:
        time: {type: string, format: date-time}
        txid: {type: integer}
        batches: {type: integer}
        records_per_second: {type: number}
        bytes_per_second: {type: number}
        rejected_per_second: {type: number}
        batch_seconds: {oneOf: [{$ref: "#/components/schemas/Phases"}, {type: "null"}], description: The mean; null without a batch}
        lag: {type: [integer, "null"], description: The sum over the partitions whose lag is known}
        watermark_delay_seconds: {type: [number, "null"], description: The time since the earliest source's watermark}
        memory_bytes: {type: integer, description: Resident memory where the system reports it; otherwise the Go runtime's}
        heap_bytes: {type: integer}
    History:
      type: object
      required: [interval_seconds, memory_limit_bytes, samples]
      properties:
        interval_seconds: {type: number}
        memory_limit_bytes: {type: integer, description: 0 if there is none}
        samples: {type: array, items: {$ref: "#/components/schemas/Sample"}}
    OperatorStats:
      description: >-
        A source or an operator, with the stateless steps that follow it. Totals count the batches that have committed
        since this process began to run them.
      type: object
      required: [kind, name, rows_in, retractions, filtered, rejected, reads, writes, seconds, processor_seconds]
      properties:
        kind: {enum: [source, operator]}
        name: {type: string, description: Unique within the kind}
        serves: {type: string, description: "In SQL, the tables, views and sinks that need it, as in `views a and b`"}
        role: {type: string, description: "In SQL, what it does for them, such as `read` or `GROUP BY`"}
        owners:
          type: array
          items: {type: string}
          description: In SQL, the tables, views and sinks that are charged for it, in equal parts
        rows_in: {type: integer, description: "Records read, or rows received"}
        retractions: {type: integer, description: Rows received earlier that were then updated or deleted upstream}
        rows_out:
          type: integer
          description: Records decoded or results emitted, before any filter. Absent if the results only go to a state.
        filtered: {type: integer, description: Rows that the filters after it dropped}
        rejected: {type: integer, description: Rows that it or the steps after it rejected}
        reads: {type: integer, description: "Keys looked up and scans begun, whether a cache or the disk has answered"}
        states: {type: array, items: {type: string}, description: The states that it keeps}
        writes: {type: integer, description: Keys written to or deleted from those states}
        disk_bytes: {type: integer, description: Their estimated disk space without the writes that are still in memory}
        seconds: {type: number, description: Elapsed time}
        processor_seconds: {type: number, description: The time of all threads that have worked on it}
        hot_key:
          description: Present in `/api/v1/operators` while one key has a large fraction of the recent rows
          type: object
          required: [fraction, message]
          properties:
            fraction: {type: number, description: "From 0 to 1, estimated from a sample of the last few minutes"}
            key:
              description: Absent in a pipeline that follows a database's views, whose tables and operators are hidden
              type: array
              items:
                type: object
                required: [column, value]
                properties:
                  column: {type: string}
                  value: {type: [string, "null"], description: "As a query shows it. `…` replaces what is left out"}
            message: {type: string, description: "The operator, the fraction and the key in one line"}
    Catalog:
      description: It is empty for a pipeline in YAML or Go. It never has settings or the options of connectors.
      type: object
      required: [relations, operators]
      properties:
        file: {type: string, description: "The name of the SQL file, without its directory"}
        relations: {type: array, items: {$ref: "#/components/schemas/Relation"}, description: In the order of the file}
        operators:
          type: array
          description: Each operator after its inputs, and then the indexes
          items:
            type: object
            required: [name, role, states, serves]
            properties:
              name: {type: string, description: The id of an operator's node in the graph is `operator:` and this name}
              role: {type: string, description: "What it computes, such as GROUP BY; empty if it only stores or sends rows"}
              states: {type: array, items: {type: string}}
              serves: {type: array, items: {type: string}, description: "The tables, materialized views and sinks that need it"}
    Relation:
      type: object
      required: [name, kind, line, columns, reads, stored]
      properties:
        name: {type: string, description: "Also the name of its source, its state or its sink"}
        kind: {enum: [table, view, materialized view, sink]}
        line: {type: integer}
        connector: {type: string, description: Of a table or a sink}
        query: {type: string, description: Of a view or a sink; as it is written in the file}
        columns:
          type: array
          items:
            type: object
            required: [name, type]
            properties: {name: {type: string}, type: {type: string}, primary_key: {type: boolean}}
        reads: {type: array, items: {type: string}, description: The tables and views that the query names}
        stored: {type: boolean, description: A state holds its rows}
        unreadable: {type: string, description: "Why an ad hoc query cannot read it, in words that follow its name"}
        remedy: {type: string, description: What to do about that}
    Graph:
      description: Totals count from when this process began to run batches, and rates cover the last 10 s.
      type: object
      required: [nodes, edges]
      properties:
        nodes:
          type: array
          items:
            type: object
            required: [id, kind, name, detail, rows, rows_per_second, seconds, busy]
            properties:
              id: {type: string}
              kind:
                enum: [source, operator, state, sink, table]
                description: A source or operator includes the stateless steps that follow it
              name: {type: string}
              detail: {type: string}
              rows: {type: integer, description: "Records read, combined changes received, keys written or records delivered"}
              rows_per_second: {type: number}
              seconds: {type: number, description: Elapsed time in this source or operator; 0 for the other kinds}
              busy: {type: number, description: Those seconds per second. The bottleneck has the highest value.}
              keys: {type: integer, description: A state's estimated number of rows; absent above about 16 million}
              bytes: {type: integer, description: "A state's estimated size, from a sample of its rows"}
              disk_bytes: {type: integer, description: A state's estimated disk space}
              stats: {$ref: "#/components/schemas/OperatorStats"}
              rows_in_per_second: {type: number, description: The rate of stats.rows_in. A standby has neither.}
        edges:
          type: array
          items:
            type: object
            required: [from, to, rows, rows_per_second]
            properties:
              from: {type: string}
              to: {type: string}
              rows: {type: integer, description: What the rows of the node at the end count}
              rows_per_second: {type: number}
              uncombined:
                description: The rows and retractions that go to an operator, before the sender combines them by key
                type: object
                required: [rows, rows_per_second]
                properties: {rows: {type: integer}, rows_per_second: {type: number}}
    Positions:
      type: object
      required: [pipeline, txid, epoch, positions]
      properties:
        pipeline: {type: string}
        txid: {type: integer}
        epoch: {type: integer}
        positions:
          type: array
          items:
            description: One with an empty topic only marks its source as opened
            type: object
            required: [source, topic, partition, next, txid, leader_epoch]
            properties:
              source: {type: string}
              topic: {type: string}
              partition: {type: integer}
              next: {type: integer}
              txid: {type: integer}
              identity: {type: string}
              leader_epoch: {type: integer}
    MirroredOffset:
      type: object
      required: [next, txid]
      properties:
        next: {type: integer}
        txid: {type: integer}
        by: {type: string, description: Who wrote it if this pipeline did not}
    Offsets:
      type: object
      required: [txid, partitions, errors]
      properties:
        txid: {type: integer}
        databases: {type: array, items: {$ref: "#/components/schemas/Database"}}
        partitions:
          type: array
          items:
            description: An unknown offset or lag is -1
            type: object
            required: [source, topic, partition, committed, txid, end, log_end, lag]
            properties:
              source: {type: string}
              topic: {type: string}
              partition: {type: integer}
              committed: {type: integer}
              txid: {type: integer, description: The batch that moved it last}
              end: {type: integer}
              log_end: {type: integer}
              lag: {type: integer}
              group: {$ref: "#/components/schemas/MirroredOffset"}
              zookeeper: {$ref: "#/components/schemas/MirroredOffset"}
              error: {type: string}
              event_time: {$ref: "#/components/schemas/PartitionTime"}
        errors: {type: array, items: {$ref: "#/components/schemas/Error"}}
    PartitionTime:
      description: Absent unless the partition's source has event time
      type: object
      required: [idle, holds_watermark]
      properties:
        latest: {type: string, format: date-time, description: The largest event time of its committed records, if any}
        idle: {type: boolean, description: A process that runs no batches reports that of the last batch}
        holds_watermark:
          description: It is the earliest partition of its source that is not idle or, if all are idle, the latest
          type: boolean
    SourceTime:
      type: object
      required: [source, lateness_seconds, idle, held_back_seconds]
      properties:
        source: {type: string}
        watermark: {type: string, format: date-time, description: Absent if there is none yet}
        lateness_seconds: {type: number}
        idle: {type: boolean, description: All its partitions are idle}
        held_by: {$ref: "#/components/schemas/Partition"}
        held_back_seconds:
          description: How much further the watermark would be if all partitions had reached the latest
          type: number
        notice:
          description: Present if that is over twice the lateness plus a minute, or if results wait for held_by's first record
          type: string
        stall: {$ref: "#/components/schemas/Stall"}
    Stall:
      description: >-
        Why a watermark stands still while results wait for it, or why it has a notice. Only the process that runs the
        batches reports one.
      type: object
      required: [cause, needs_attention, message, remedy]
      properties:
        cause:
          description: >-
            paused: an operator has paused the pipeline. unreadable: the partition cannot be read, or is throttled.
            no_partition: the source has none.
            old_records: the partition is busy, but its records are late or far older than those of others.
            backlog: it has unprocessed records. open_transaction: one hides its next records. same_time: it is busy, but
            its event times do not advance. no_event_times: it delivers only future rows, bad records or tombstones.
            quiet_partition: it is quiet, but not idle yet. silent_side: a join waits for the source.
            future_rows: all that waits is ahead of the clock, or a record has raised the watermark beyond it.
            quiet_source: all partitions are quiet.
          enum: [paused, unreadable, no_partition, old_records, backlog, open_transaction, same_time, no_event_times,
                 quiet_partition, silent_side, future_rows, quiet_source]
        partition: {$ref: "#/components/schemas/Partition"}
        needs_attention: {type: boolean, description: "False for what a healthy pipeline also has, such as a quiet source"}
        message: {type: string}
        remedy: {type: string}
    Waits:
      type: object
      required: [txid, waits]
      properties:
        txid: {type: integer}
        waits: {type: array, items: {$ref: "#/components/schemas/Wait"}, description: In the order in which the steps run}
    Wait:
      type: object
      required: [item, count, partial, waits_for, exact, message]
      properties:
        views: {type: array, items: {type: string}, description: "The views that wait, or the states in YAML and Go"}
        sinks: {type: array, items: {type: string}}
        step: {type: string, description: "In SQL, what the step computes, such as GROUP BY"}
        item: {type: string, description: "What waits, such as open window, session, row or timer"}
        count: {type: integer}
        future: {type: integer, description: "How many of them wait because of rows that are ahead of the clock, at least"}
        partial: {type: boolean, description: "Not all were counted. With a count of 0, there may be none."}
        waits_for:
          description: >-
            watermark: a later record in held_by. record: one in any partition of the source, which is idle.
            clock: the passing of time. match: the other row of a join. batch: the next batch.
            resume: the end of a pause.
          enum: [watermark, record, clock, match, batch, resume]
        source: {type: string, description: The source whose watermark it waits for}
        held_by: {$ref: "#/components/schemas/Partition"}
        watermark: {type: string, format: date-time, description: Of that source}
        due:
          description: When the next is released. That is event time, or batch time if there is no source.
          type: string
          format: date-time
        exact: {type: boolean, description: "If false, the next may be released later than due"}
        error: {type: string, description: Why it is not known whether anything waits}
        message: {type: string, description: All this in one line}
    Finding:
      type: object
      required: [level, subject, text]
      properties:
        level: {enum: [ok, warn, error]}
        subject: {type: string}
        code: {type: string}
        text: {type: string}
        remedy: {type: string}
    Partition:
      type: object
      required: [source, topic, partition]
      properties: {source: {type: string}, topic: {type: string}, partition: {type: integer}}
    Range:
      type: object
      required: [source, topic, topic_id, partition, start, end, records, bytes, digest, event_time]
      properties:
        source: {type: string}
        topic: {type: string}
        topic_id: {type: string}
        partition: {type: integer}
        start: {type: integer}
        end: {type: integer, description: Exclusive}
        records: {type: integer}
        bytes: {type: integer}
        digest: {type: string}
        event_time: {type: [string, "null"], format: date-time}
    Watermark:
      type: object
      required: [source, time]
      properties: {source: {type: string}, time: {type: [string, "null"], format: date-time}}
    LedgerEntry:
      type: object
      required: [txid, attempt, epoch, attempts, time, committed, seed, records, bytes, filtered, rejected, late, future,
        dead, ranges, states, chain, semantics, build, arch, plan, took_seconds]
      properties:
        found_range: {type: integer, description: "From a search by offset, the index of the range that has it"}
        txid: {type: integer}
        attempt: {type: string, description: epoch.n}
        epoch: {type: integer}
        attempts: {type: integer}
        time: {type: string, format: date-time, description: The batch timestamp}
        committed: {type: string, format: date-time}
        seed: {type: string}
        records: {type: integer}
        bytes: {type: integer}
        filtered: {type: [integer, "null"]}
        rejected: {type: integer}
        late: {type: integer}
        future: {type: integer}
        dead: {type: integer}
        ranges: {type: array, items: {$ref: "#/components/schemas/Range"}}
        joined:
          type: array
          items:
            type: object
            required: [source, topic, partition, topic_id, next]
            properties:
              {source: {type: string}, topic: {type: string}, partition: {type: integer}, topic_id: {type: string}, next: {type: integer}}
        idle: {type: array, items: {$ref: "#/components/schemas/Partition"}}
        active: {type: array, items: {$ref: "#/components/schemas/Partition"}}
        watermarks: {type: array, items: {$ref: "#/components/schemas/Watermark"}}
        drain: {type: array, items: {$ref: "#/components/schemas/Watermark"}}
        advanced: {type: array, items: {$ref: "#/components/schemas/Watermark"}}
        held_clocks: {type: array, items: {$ref: "#/components/schemas/Watermark"}}
        held_watermarks: {type: array, items: {$ref: "#/components/schemas/Watermark"}}
        statics:
          type: array
          items:
            type: object
            required: [name, rows, digest]
            properties: {name: {type: string}, rows: {type: integer}, digest: {type: string}}
        states:
          type: array
          items:
            type: object
            required: [state, writes, digest]
            properties: {state: {type: string}, writes: {type: integer}, digest: {type: string}}
        sinks:
          type: array
          items:
            type: object
            required: [sink, records, digest]
            properties:
              sink: {type: string}
              records: {type: integer}
              digest: {type: string}
              kept: {type: boolean, description: The sink has kept the output of an earlier attempt.}
        calls:
          type: array
          description: The recorded answers of external services.
          items:
            type: object
            required: [call, keys, bytes, digest]
            properties: {call: {type: string}, keys: {type: integer}, bytes: {type: integer}, digest: {type: string}}
        refusals:
          type: array
          items:
            type: object
            required: [cause]
            properties: {sink: {type: string}, state: {type: string}, key: {type: string}, cause: {type: string}}
        chain: {type: string}
        reset: {type: boolean}
        imported: {type: string}
        migrated: {type: array, items: {type: string}}
        corrected: {type: array, items: {type: string}, description: The corrections under which a later release finished the batch.}
        reset_sinks: {type: array, items: {type: string}, description: The sinks whose progress was reset just before.}
        held_sinks: {type: array, items: {type: string}, description: The sinks whose changes a later batch writes.}
        skipped_records: {type: array, items: {type: string}, description: The locations of the records that were rejected on request.}
        deleted_keys: {type: object, additionalProperties: {type: array, items: {type: string}}, description: The keys that were deleted on request from each state or view.}
        skipped_operators: {type: object, additionalProperties: {type: string}, description: Why each operator of a suspended view was skipped.}
        semantics: {type: integer}
        build: {type: string}
        arch: {type: string}
        plan: {type: string}
        took_seconds: {$ref: "#/components/schemas/Phases"}
    Batches:
      type: object
      required: [first_txid, last_txid, batches]
      properties:
        first_txid: {type: integer, description: Of the whole ledger; 0 if it is empty}
        last_txid: {type: integer}
        batches:
          type: array
          items:
            type: object
            required: [txid, committed, attempts, partitions, records, bytes, rejected, writes, reset, took_seconds]
            properties:
              txid: {type: integer}
              committed: {type: string, format: date-time}
              attempts: {type: integer}
              partitions: {type: integer}
              records: {type: integer}
              bytes: {type: integer}
              rejected: {type: integer, description: "Bad, late and future rows"}
              writes: {type: integer}
              reset: {type: boolean, description: "A reset, import or migration"}
              took_seconds: {$ref: "#/components/schemas/Phases"}
    Payload:
      description: A record's key or value, cut to 16 KiB. It is null if the record has none.
      type: [object, "null"]
      required: [text, encoding, bytes]
      properties:
        text: {type: string}
        encoding: {enum: [utf-8, base64]}
        bytes: {type: integer, description: The full length}
        truncated: {type: boolean}
    Records:
      type: object
      required: [txid, records, more]
      properties:
        txid: {type: integer}
        more: {type: boolean}
        records: {type: array, items: {$ref: "#/components/schemas/InputRecord"}}
    InputRecord:
      type: object
      required: [source, topic, partition, offset, key, value]
      properties:
        source: {type: string}
        topic: {type: string}
        partition: {type: integer}
        offset: {type: integer}
        timestamp: {type: string, format: date-time}
        key: {$ref: "#/components/schemas/Payload"}
        value: {$ref: "#/components/schemas/Payload"}
        headers: {$ref: "#/components/schemas/Headers"}
    Headers:
      type: array
      items:
        type: object
        required: [key, value]
        properties: {key: {type: string}, value: {$ref: "#/components/schemas/Payload"}}
    Column:
      type: object
      required: [name, type]
      properties:
        name: {type: string}
        type: {type: string, description: "string, int, float, decimal, bool, timestamp, bytes, list or any"}
        agg: {type: string}
    Columns: {type: [array, "null"], items: {$ref: "#/components/schemas/Column"}}
    StateSchema:
      type: object
      required: [name, kind, key, values]
      properties:
        name: {type: string}
        kind: {enum: [aggregate, rows, opaque]}
        key: {$ref: "#/components/schemas/Columns"}
        values: {$ref: "#/components/schemas/Columns"}
        window:
          description: In nanoseconds. The key starts with window_start, and with a slide also window_end.
          type: object
          required: [size, offset, retention]
          properties:
            size: {type: integer}
            offset: {type: integer}
            retention: {type: integer}
            slide: {type: integer}
            zone: {type: string}
            calendar: {type: boolean, description: The windows are calendar months. Size and slide count 31 days for each.}
            by_batch: {type: boolean}
    Row:
      type: object
      required: [id, cells]
      properties:
        id: {type: string, description: The encoded key in hexadecimal. Ids sort as the keys do.}
        cells: {type: array, description: In the order of the columns}
    Page:
      type: object
      required: [txid, columns, key_columns, rows]
      properties:
        txid: {type: integer}
        columns: {$ref: "#/components/schemas/Columns"}
        sql_types: {type: array, items: {type: string}, description: The type of each column; present if the values are text}
        key_columns: {type: integer, description: How many of the columns form the key}
        rows: {type: array, items: {$ref: "#/components/schemas/Row"}}
        next: {type: string, description: The cursor of the next page; absent on the last}
        warnings: {type: array, items: {type: string}, description: About the rows; absent if there is none}
    Result:
      type: object
      required: [txid, columns, rows, more]
      properties:
        txid: {type: integer}
        columns: {$ref: "#/components/schemas/Columns"}
        rows: {type: array, items: {type: array, items: {}}}
        sql_types: {type: array, items: {type: string}, description: The type of each column; present if the values are text}
        more: {type: boolean, description: The result has further rows}
        warnings: {type: array, items: {type: string}, description: About the rows; absent if there is none}
    Changes:
      type: object
      required: [txid, reset, rows, deleted, dropped]
      properties:
        txid: {type: integer}
        reset: {type: boolean}
        dropped: {type: array, items: {type: string}, description: Expired windows. First remove the rows whose id starts with one.}
        deleted: {type: array, items: {type: string}, description: Row ids}
        rows: {type: array, items: {$ref: "#/components/schemas/Row"}, description: The written rows with their new values}
        more: {type: boolean, description: The next event continues this one}
        columns: {$ref: "#/components/schemas/Columns", description: Sent with each reset if initial is true}
    Diff:
      type: object
      required: [from_txid, to_txid, columns, rows, more]
      properties:
        from_txid: {type: integer}
        to_txid: {type: integer}
        columns: {$ref: "#/components/schemas/Columns"}
        sql_types: {type: array, items: {type: string}, description: The type of each column; present if the values are text}
        rows: {type: array, items: {type: array}}
        more: {type: boolean}
    Explanation:
      type: object
      required: [state, key_columns, key, columns, txid, current, method, from_txid, to_txid, total, changes, older]
      properties:
        state: {type: string}
        key_columns: {$ref: "#/components/schemas/Columns"}
        key: {type: array}
        columns: {$ref: "#/components/schemas/Columns", description: The value columns}
        txid: {type: integer, description: The last committed}
        sql_types: {type: array, items: {type: string}, description: The types of the key and then of the values; present if the values are text}
        current: {type: [array, "null"], description: The values at txid; null if there is no row}
        method: {enum: [changes, replay], description: Read from kept changes or recomputed from the input}
        from_txid: {type: integer, description: The first batch examined; above to_txid if there was none}
        to_txid: {type: integer, description: The last batch examined; below txid if the timeout ended the search}
        total: {type: integer, description: How many of these batches changed the row}
        begins: {type: string, description: Where the history begins and why; present if no batch before from_txid can be examined}
        older: {type: integer, description: How many of those changes are older than the listed ones}
        changes:
          type: array
          items:
            type: object
            required: [txid, committed, op, before, after, ranges]
            properties:
              txid: {type: integer}
              committed: {type: string, format: date-time}
              op: {enum: [insert, update, delete, expire]}
              before: {type: [array, "null"]}
              after: {type: [array, "null"]}
              ranges: {type: array, items: {$ref: "#/components/schemas/Range"}, description: Of the sources that feed the state}
    Query:
      type: object
      required: [name, params, columns, states]
      properties:
        name: {type: string}
        params: {$ref: "#/components/schemas/Columns"}
        columns: {$ref: "#/components/schemas/Columns"}
        states: {type: array, items: {type: string}}
    RejectedRow:
      description: For a row of a later stage the topic is empty, the source is the stage and the partition is the shard.
      type: object
      required: [txid, kind, step, cause, source, topic, partition, offset, key, value]
      properties:
        txid: {type: integer}
        kind: {enum: [bad, late, future]}
        step: {type: string}
        cause: {type: string}
        stage: {type: string, description: Set if a dead letter's key and value are those of a row at this stage}
        source: {type: string}
        topic: {type: string}
        partition: {type: integer}
        offset: {type: integer}
        timestamp: {type: string, format: date-time}
        key: {$ref: "#/components/schemas/Payload"}
        value: {$ref: "#/components/schemas/Payload"}
        headers: {$ref: "#/components/schemas/Headers"}
    RejectedRows:
      type: object
      required: [txid, rows]
      properties:
        txid: {type: integer}
        rows: {type: array, items: {$ref: "#/components/schemas/RejectedRow"}}
        next: {type: string}
    DeadLetters:
      type: object
      required: [configured, total, rows]
      properties:
        configured: {type: boolean}
        total: {type: integer}
        rows: {type: array, items: {$ref: "#/components/schemas/RejectedRow"}}
    Savepoint:
      type: object
      required: [name, txid, created, bytes, chain, reason]
      properties:
        name: {type: string}
        txid: {type: integer}
        created: {type: string, format: date-time}
        bytes: {type: integer}
        chain: {type: string}
        reason: {enum: [manual, schedule, migration]}
    Savepoints:
      type: object
      required: [location, savepoints]
      properties:
        location: {type: string}
        savepoints: {type: array, items: {$ref: "#/components/schemas/Savepoint"}}
        error: {$ref: "#/components/schemas/Error", description: Why the list is incomplete}
    Verification:
      type: object
      required: [state, batches, total_batches, records]
      properties:
        state: {enum: [idle, running, passed, different, failed, canceled]}
        started: {type: string, format: date-time}
        ended: {type: string, format: date-time}
        batches: {type: integer, description: Replayed so far}
        total_batches: {type: integer, description: 0 until it is known}
        records: {type: integer}
        from_txid: {type: integer, description: Set once it has passed}
        to_txid: {type: integer}
        notes: {type: array, items: {type: string}}
        difference: {type: string, description: Several lines}
        error: {$ref: "#/components/schemas/Error"}
