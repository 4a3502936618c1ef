extends: restart-brokers
about: Bookies restart in turn under load.
restart: {what: bookies}
