// Search fetches each result's page for an excerpt, which browsers forbid for file: URLs.
DOCUMENTATION_OPTIONS.SHOW_SEARCH_SUMMARY = location.protocol !== "file:";
