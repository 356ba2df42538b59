import os
from pathlib import Path

import streamlit as st

folder = Path("rooms", os.environ["TRUNKLINE_ROOM_ID"])
folder.mkdir(parents=True, exist_ok=True)


@st.cache_resource
def notes():
    return []


st.text(f"{st.context.headers['Trunkline-User-Id']} is in {os.environ['TRUNKLINE_ROOM']}")
if note := st.chat_input("Add a note"):
    notes().append(note)
if upload := st.file_uploader("Add a file"):
    (folder / Path(upload.name).name).write_bytes(upload.getvalue())
st.text(f"Notes: {notes()}")
st.text(f"Files: {sorted(os.listdir(folder))}")
