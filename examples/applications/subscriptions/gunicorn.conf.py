"""The web server's settings. gunicorn reads this file from the current directory."""

wsgi_app = "subscriptions.main:app"
worker_class = "uvicorn_worker.UvicornWorker"
workers = 2
preload_app = True

# A process with a worker takes up to a minute to finish its calls, and gunicorn would kill it after
# 30 seconds. The first limit applies to a deploy, and the second to a process that is recycled.
graceful_timeout = 90
timeout = 180
