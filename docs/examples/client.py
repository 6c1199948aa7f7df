import asyncio, json, os, uuid
import nats

WRITES = {"put", "insert", "update", "change", "delete", "batch"}
TEMPORARY = {"UNAVAILABLE", "OVERLOADED", "DEADLINE_EXCEEDED", "UNKNOWN_OUTCOME"}


class Fault(Exception):
    def __init__(self, code, message, **_):
        super().__init__(f"{code}: {message}")
        self.code = code


async def call(nc, table, op, **body):
    if op in WRITES:  # A write that is repeated with the same id is applied once.
        body.setdefault("requestId", uuid.uuid4().hex)
    subject, data = f"foreshard.query.{table}.{op}", json.dumps(body).encode()
    for attempt in range(5):
        await asyncio.sleep(0.2 * attempt)
        try:
            # The timeout must be longer than the cluster's deadline.
            message = await nc.request(subject, data, timeout=15, headers={"Content-Type": "application/json"})
        except (nats.errors.TimeoutError, nats.errors.NoRespondersError) as error:
            failure = error
            continue
        reply = json.loads(message.data)
        if "fault" not in reply:
            return reply
        failure = Fault(**reply["fault"])
        if failure.code not in TEMPORARY:
            break
    raise failure


async def main():
    nc = await nats.connect(os.environ["FORESHARD_URL"])
    await call(nc, "_cluster", "createTable", name="cabins", partitioning="range")
    for key, price in [("alta", 80), ("bergen", 120), ("oslo", 150)]:
        await call(nc, "cabins", "put", key=key, doc={"price": price})

    await call(nc, "cabins", "change", key="oslo", change={"price": {"add": 5}})
    print((await call(nc, "cabins", "get", key="oslo"))["row"]["doc"])

    try:
        await call(nc, "cabins", "insert", key="oslo", doc={})
    except Fault as fault:
        print(fault.code)

    cursor = None
    while True:
        page = await call(nc, "cabins", "scan", filter={"price": {"ge": 100}}, limit=1, cursor=cursor)
        for row in page["rows"]:
            print(row["key"], row["doc"]["price"])
        if (cursor := page["cursor"]) is None:
            break
    await nc.close()


asyncio.run(main())
