
  # Examples of resources that cannot be discovered. Uncomment them and fill in your own names. `bellwether explain`
  # lists all kinds of check, and `bellwether explain http` shows the options of one kind.
  #
  # A website that must contain a text, and whose certificate must be valid for at least 14 more days.
  # - { type: ENDPOINT, name: shop, url: "https://shop.example/", check: { http: { body_contains: Cart, min_days: 14 } } }
  #
  # A device that responds to ping.
  # - { type: NETWORK_DEVICE, name: router, host: 192.0.2.1 }
  #
  # A Nagios or Icinga plugin. It must also be listed in `commands`, below.
  # - { type: HOST, name: clock, check: { exec: { command: clock, args: [-H, ntp.example] } } }

# commands: { clock: { path: check_ntp_time } }

# Notifications. No one is notified until there is a receiver. Uncomment this section, fill in your own URL, and run
# `bellwether config reload` and `bellwether receiver test me`. `bellwether explain` lists the other kinds of receiver,
# such as email, Slack, Discord, Telegram and PagerDuty.
# alerts:
#   receivers:
#     - name: me
#       webhook_configs: [{ url: "http://127.0.0.1:9000/" }]
