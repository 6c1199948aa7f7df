// Serves the dashboard with supplied data instead of a cluster's, for screenshots and tests.

import { eventsRoute } from "../../../cluster/dashboard/events.js";
import { fileRoutes } from "../../../cluster/dashboard/files.js";
import { createGuard } from "../../../cluster/dashboard/guard.js";
import { openServer, type Route } from "../../../cluster/dashboard/server.js";
import type { TopicName, Topics } from "../../../cluster/dashboard/topics.js";
import { createViewers } from "../../../cluster/dashboard/viewers.js";
import type { Cleanup } from "./cleanup.js";

export interface ScriptedDashboard {
  readonly url: string;
  tell<T extends TopicName>(topic: T, news: Topics[T]): void;
}

export async function openScriptedDashboard(
  cleanup: Cleanup,
  port = 0,
  more: ReadonlyMap<string, Route> = new Map(),
): Promise<ScriptedDashboard> {
  const viewers = createViewers();
  const topics = new Map<TopicName, string>();
  const source = { everything: async () => [...topics], wake: () => undefined };
  const guard = createGuard({ loopbackOnly: true, viewToken: undefined, operatorToken: undefined });
  const routes = new Map<string, Route>([
    ...fileRoutes(source.everything),
    ["/events", eventsRoute(viewers, source)],
    ...more,
  ]);
  const server = await openServer({ host: "127.0.0.1", port }, guard, routes);
  if (!server.ok) throw new Error(server.fault.message);
  cleanup.later(() => {
    viewers.close();
    return server.value.close();
  });
  return {
    url: `http://127.0.0.1:${server.value.port}`,
    tell(topic, news) {
      const text = JSON.stringify(news);
      topics.set(topic, text);
      viewers.tell(topic, text);
    },
  };
}
