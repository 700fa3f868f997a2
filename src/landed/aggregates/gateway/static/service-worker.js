// A service worker that caches an application's pages, so that they load offline.
// It does not intercept the queue's requests.

const NETWORK_TIMEOUT_MS = 4_000; // after this, the cached response is used

self.addEventListener("install", () => self.skipWaiting());
self.addEventListener("activate", (event) => event.waitUntil(self.clients.claim()));
self.addEventListener("fetch", (event) => {
  const { method, destination, url } = event.request; // fetch() calls have no destination
  if (method === "GET" && destination && new URL(url).origin === location.origin) event.respondWith(respond(event));
});

async function respond(event) {
  const pages = await caches.open("landed-pages");
  const copy = await pages.match(event.request, { ignoreVary: true }); // CORS responses vary by origin
  const fresh = fetch(event.request).then((response) => {
    if (response.ok && response.type === "basic") event.waitUntil(pages.put(event.request, response.clone()));
    return response;
  });
  if (!copy) return fresh;
  const timeout = new Promise((resolve) => setTimeout(resolve, NETWORK_TIMEOUT_MS, copy));
  return Promise.race([fresh.catch(() => copy), timeout]);
}
