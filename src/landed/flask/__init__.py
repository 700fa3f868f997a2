"""The Flask integration. Applications use it through ``Landed.init_app``; see docs/guides/flask.md."""
