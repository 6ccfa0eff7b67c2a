<?xml version="1.0" encoding="UTF-8"?>
<gs_provision version="1">
<config version="1">
{# The account: active, name, two servers, user, login, password, shown name. #}
<P271>1</P271>
<P270>{{ lines[0].label }}</P270>
<P47>{{ servers[0].address }}:{{ servers[0].port if secure == "off" else servers[0].tls_port }}</P47>
<P2312>{% if servers[1] is defined %}{{ servers[1].address }}:{{ servers[1].port if secure == "off" else servers[1].tls_port }}{% endif %}</P2312>
{# UDP, or TLS. #}
<P130>{{ 0 if secure == "off" else 2 }}</P130>
{# Encrypted sound: off, or where the other side can do it. #}
<P183>{{ 0 if secure == "off" else 1 }}</P183>
<P35>{{ lines[0].extension }}</P35>
<P36>{{ login }}</P36>
{% if password %}
<P34>{{ password }}</P34>
{% endif %}
<P3>{{ lines[0].label }}</P3>
{# Register; for how many minutes; answer by itself. #}
<P31>1</P31>
<P32>{{ expires_s // 60 }}</P32>
<P90>{{ 1 if auto_answer else 0 }}</P90>
{# Disables local star codes, which collide with our *70 to *73. #}
<P191>0</P191>
{# Lamp for messages, and the code that plays them. #}
<P99>1</P99>
<P33>{{ messages }}</P33>
{# Keys: kind, account, name, number. #}
{% for lamp in lamps %}
{% set first = 301 + 3 * loop.index0 %}
<P{{ 323 + loop.index0 }}>1</P{{ 323 + loop.index0 }}>
<P{{ first }}>0</P{{ first }}>
<P{{ first + 1 }}>{{ lamp.label }}</P{{ first + 1 }}>
<P{{ first + 2 }}>{{ lamp.number }}</P{{ first + 2 }}>
{% endfor %}
{# Time zone. #}
<P64>customize</P64>
<P246>{{ zone.rule }}</P246>
{% if phonebook %}
{# XML phonebook: download over HTTP, path, interval in minutes, replace local entries. #}
<P330>1</P330>
<P331>{{ phonebook.path }}</P331>
<P332>120</P332>
<P333>1</P333>
{% endif %}
</config>
</gs_provision>
